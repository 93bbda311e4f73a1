import { expect, test } from 'vitest';
import { seededRandom } from '../../../src/support/random.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import type { SimulatedLoop } from '../../support/simulated-loops.ts';

const MAX_STEPS = 200;

/** Runs two loops whose steps shrink by these factors after the first 20. The second may leave at a step. */
async function run(factors: readonly number[], leavesAt = Number.POSITIVE_INFINITY): Promise<SimulatedLoop[]> {
  const world = new LoopWorld({ latencyMs: 10 }, { optimizer: 'adaptive', maxSteps: MAX_STEPS, initial: 1 });
  const train = async (loop: SimulatedLoop, shard: number) => {
    const random = seededRandom(shard);
    while (!loop.sidecar.status.isDone) {
      if (shard === 1 && loop.steps >= leavesAt) return loop.crash();
      const size = 0.01 * (loop.steps < 20 ? 1 : factors[shard]!);
      await loop.train(1, () => loop.weights.set(loop.weights.map((each) => each + size * random.normal())));
    }
  };
  await world.run(async () => void (await Promise.all((await world.joinAll(2)).map(train))));
  return world.loops;
}

test('the others do the work of a peer whose steps have stalled', async () => {
  const [stalled, healthy] = await run([1e-3, 1]);
  expect([stalled!.warnings, healthy!.warnings]).toEqual([['STEPS_STALLED'], []]);
  expect(healthy!.steps).toBeGreaterThan(1.7 * MAX_STEPS);
});

test('a learning rate that falls on all peers is no stall', async () => {
  for (const { warnings, steps } of await run([1e-3, 1e-3]))
    expect([warnings, steps]).toEqual([[], expect.closeTo(MAX_STEPS, -1)]);
});

test('a stalled peer that is left alone still ends its run', async () => {
  expect((await run([1e-3, 1], 100))[0]!.progress).toBeGreaterThanOrEqual(MAX_STEPS);
});
