import { expect, test } from 'vitest';
import { seededRandom } from '../../src/support/random.ts';
import { Classification } from '../campaign/splits/classification.ts';
import { drawSplit } from '../campaign/splits/draw-split.ts';
import { LoopWorld } from '../support/loop-world.ts';
import type { LoopInit, SimulatedLoop } from '../support/simulated-loops.ts';

/** Holds about a quarter of the updates of a split. */
const LOG_BYTES = 30_000;
const STEPS_BEFORE = 20;
const STEPS_APART = 60;

interface Run {
  /** The loops that are cut off from the others. */
  readonly side: readonly string[];
  readonly stepsAfter: number;
  readonly init: Partial<LoopInit>;
  readonly stepOf: (loop: SimulatedLoop, shard: number) => () => void;
}

/** Trains four loops together and then apart. Returns the final model, and the `adopted` events. */
async function runSplit({ side, stepsAfter, init, stepOf }: Run) {
  const world = new LoopWorld(undefined, { initial: 0, logBytes: LOG_BYTES, ...init });
  await world.run(async () => {
    const loops = await world.joinAll(4);
    const steps = loops.map(stepOf);
    const train = (count: number) => Promise.all(loops.map((loop, shard) => loop.train(count, steps[shard])));
    await train(STEPS_BEFORE);
    world.hub.partition(...side);
    await train(STEPS_APART);
    world.hub.partition();
    await train(stepsAfter);
    for (const { isComplete } of await Promise.all(loops.map((loop) => loop.finish()))) expect(isComplete).toBe(true);
  });
  const { weights } = world.loops[0]!;
  for (const loop of world.loops) expect(loop.weights).toEqual(weights);
  return { weights, adoptions: world.loops.flatMap(({ events }) => events.filter((each) => each.type === 'adopted')) };
}

test.each([
  { side: ['p3'], stepsAfter: 10 },
  { side: ['p2', 'p3'], stepsAfter: 10 },
  { side: ['p2', 'p3'], stepsAfter: 0 },
])(
  'the steps of a split on private rows count once if $side returns $stepsAfter steps before the end',
  async (split) => {
    const stepOf = (loop: SimulatedLoop, shard: number) => () => {
      if (loop.steps >= STEPS_BEFORE + STEPS_APART) return;
      for (let at = 16 * shard; at < 16 * (shard + 1); at++) loop.weights[at]! += 0.001 * (1 + (at % 3));
    };
    const run = { ...split, stepOf, init: { shapes: [[4, 16]] } };
    const [apart, together] = [await runSplit(run), await runSplit({ ...run, side: [] })];
    for (const [at, weight] of apart.weights.entries()) expect(weight / together.weights[at]!).toBeCloseTo(1, 1);
    expect(apart.adoptions.map(({ lost }) => lost)).toEqual(split.side.map(() => 0));
  },
);

test('what both sides have learned is not added twice', async () => {
  const stepOf = ({ weights }: SimulatedLoop) => {
    return () => weights.set(weights.map((weight, at) => weight + 0.03 * (Math.cos(at) - weight)));
  };
  const { weights, adoptions } = await runSplit({ side: ['p2', 'p3'], stepsAfter: 0, init: {}, stepOf });
  expect(adoptions).toHaveLength(2);
  for (const [at, weight] of weights.entries()) expect(Math.abs(weight)).toBeLessThan(Math.abs(Math.cos(at)) + 0.01);
});

test('the final model knows the classes of both sides, even if they meet only at the end', async () => {
  const task = new Classification({ ...drawSplit(1), features: 20, hidden: 0, separation: 4 });
  const stepOf = ({ weights }: SimulatedLoop, shard: number) => {
    const random = seededRandom(shard);
    const draw = () => task.draw(random, shard, 4);
    return () => {
      const gradient = task.gradient(weights, Array.from({ length: 8 }, draw));
      weights.set(weights.map((weight, at) => weight - 0.05 * gradient[at]!));
    };
  };
  const run = { stepsAfter: 0, stepOf, init: { start: task.start, size: task.start.length, shapes: task.shapes } };
  const [apart, together] = [await runSplit({ ...run, side: ['p2', 'p3'] }), await runSplit({ ...run, side: [] })];
  expect(apart.adoptions).toHaveLength(2);
  expect(task.accuracy(apart.weights)).toBeGreaterThan(task.accuracy(together.weights) - 0.05);
});
