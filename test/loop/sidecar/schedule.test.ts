/** @module-tag slow */
import { expect, test } from 'vitest';
import { simulateLoop } from '../../../loop/simulator/simulate-loop.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import { type LoopInit, type SimulatedLoop, STEP_MS } from '../../support/simulated-loops.ts';

const MAX_STEPS = 100;

async function trainUntilDone(loop: SimulatedLoop): Promise<number> {
  while (!loop.sidecar.status.isDone) await loop.train(1);
  const { report, isComplete } = await loop.finish();
  expect(isComplete).toBe(true);
  return report.localSteps;
}

function scenario(name: string, body: (world: LoopWorld) => Promise<void>) {
  test.each(['never', 'always'] as const)(`${name} (streaming: %s)`, (streaming) => {
    const world = new LoopWorld(undefined, { streaming, size: 4_000 });
    return world.run(() => body(world));
  });
}

const sum = (values: readonly number[]) => values.reduce((total, value) => total + value);
const shared = (init: Partial<LoopInit> = {}) => ({ maxSteps: MAX_STEPS, ...init });

test.each([[[1, 1, 2, 4]], [[0.1, 1, 1, 1]]])(
  'loops with speeds %j share the work and end together',
  async (speeds) => {
    const endsMs: number[] = [];
    const summaries = await simulateLoop(
      async (join, shard) => {
        const w = new Float32Array(64);
        const random = seededRandom(shard);
        const swarm = await join({ tensors: { w }, maxSteps: 400 });
        for (let last = 0; !swarm.done; last = swarm.progress) {
          for (let i = 0; i < w.length; i++) w[i]! += 0.1 * (random.uniform() - w[i]!);
          await swarm.step();
          expect(swarm.progress).toBeGreaterThanOrEqual(last);
        }
        expect(swarm.progress).toBeGreaterThan(390);
        return swarm.finish();
      },
      {
        peers: 4,
        speeds,
        stepMs: 100,
        onEvent: ({ type, atMs }) => (type === 'started' || type === 'finished' ? void endsMs.push(atMs) : undefined),
      },
    );
    for (const [shard, { steps, complete, warnings }] of summaries.entries()) {
      expect(steps / 1600).toBeCloseTo(speeds[shard]! / sum(speeds), 1);
      expect({ complete, warnings }).toEqual({ complete: true, warnings: [] });
    }
    expect(endsMs.at(-1)! - endsMs[0]!).toBeLessThan((1.1 * 1600 * 100) / sum(speeds));
  },
);

scenario('a late joiner takes over a part of the work, and adds none', async (world) => {
  const founders = await world.joinAll(2, () => shared());
  const late = world.pass(50 * STEP_MS).then(() => world.join('p2', { peers: 3, shard: 2, join: 'p0', ...shared() }));
  const joinerSteps = late.then((loop) => {
    expect(loop.steps).toBeGreaterThanOrEqual(49);
    return trainUntilDone(loop);
  });
  const steps = await Promise.all([...founders.map(trainUntilDone), joinerSteps]);
  expect(sum(steps)).toBeGreaterThanOrEqual(2 * MAX_STEPS);
  expect(sum(steps)).toBeLessThan(2 * MAX_STEPS + 8);
  expect(steps[2]).toBeGreaterThan(25);
});

scenario('the others do the work of a peer that crashes, and its steps still count', async (world) => {
  const [first, second] = await world.joinAll(2, () => shared());
  const crashing = second!.train(30).then(() => second!.crash());
  const [steps] = await Promise.all([trainUntilDone(first!), crashing]);
  expect(steps).toBeGreaterThanOrEqual(170);
  expect(steps).toBeLessThan(175);
});

scenario('peers that load checkpoints continue at the latest one', async (world) => {
  const loops = await world.joinAll(2, (shard) => shared({ step: [0, 60][shard]! }));
  expect(loops.map(({ steps }) => steps)).toEqual([60, 60]);
  expect(sum(await Promise.all(loops.map(trainUntilDone)))).toBeLessThan(86);
});

scenario('a swarm that restarts from its state folders does only the remaining work', async (world) => {
  const initOf = (shard: number) => shared({ state: `state${shard}`, stepMs: STEP_MS / (1 + 2 * shard) });
  const before = await world.joinAll(2, initOf);
  await Promise.all(before.map((loop, shard) => loop.train(30 * (1 + 2 * shard))));
  await Promise.all(before.map(({ sidecar }) => sidecar.leave('the test says so').then(() => sidecar.stop())));
  const after = await world.joinAll(2, initOf);
  expect(after.map(({ steps }) => steps)).toEqual([60, 60]);
  expect(sum(await Promise.all(after.map(trainUntilDone)))).toBeLessThan(86);
});

scenario('the work is counted in samples if the batch sizes differ', async (world) => {
  const batchSizes = [8, 32];
  const loops = await world.joinAll(2, (shard) =>
    shared({ batchSize: batchSizes[shard]!, stepMs: 10 * batchSizes[shard]! }),
  );
  const steps = await Promise.all(loops.map(trainUntilDone));
  expect(sum(steps.map((each, shard) => each * batchSizes[shard]!)) / (MAX_STEPS * sum(batchSizes))).toBeCloseTo(1, 1);
  expect(steps[0]).toBeGreaterThan(2 * MAX_STEPS);
});
