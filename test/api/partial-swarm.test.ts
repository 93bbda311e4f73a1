import { expect, test } from 'vitest';
import { type SimulatedJoin, simulateLoop } from '../../api/swarm.ts';
import { seededRandom } from '../../src/support/random.ts';

const SIZE = 64;
const samples = Array.from({ length: 60 }, (_, index) => index);
/** The two sites pull the weights in opposite directions, so the best model for both is 1 everywhere. */
const skewedTarget = (shard: number, index: number) => 1 + ((shard + index) % 2 === 0 ? 1 : -1);
const errorOf = (w: Float32Array) => Math.hypot(...w.map((value) => value - 1)) / Math.sqrt(SIZE);

async function descend(join: SimulatedJoin, steps: number, targetAt: (index: number) => number, seed: number) {
  const [w, random, warnings] = [new Float32Array(SIZE), seededRandom(seed), [] as string[]];
  const swarm = await join({ tensors: { w }, onWarning: (line) => warnings.push(line) });
  for (let step = 0; step < steps; step++) {
    w.set(w.map((value, index) => value + 0.05 * (targetAt(index) - value + 0.1 * random.normal())));
    await swarm.step();
  }
  const { done } = swarm;
  const outcome = await swarm.finish().catch((error) => error);
  return { w, warnings, done, outcome, isMain: swarm.isMain };
}

test('finish throws if a site has taken over the model after another had finished', async () => {
  const [small, large] = await simulateLoop(
    (join, shard) => descend(join, [100, 400][shard]!, (index) => skewedTarget(shard, index), shard),
    { peers: 2, stepMs: 100 },
  );
  const outcome = { code: 'SWARM_INCOMPLETE', message: expect.stringMatching(/shard 0.*maxSteps/s) };
  expect([small, large]).toMatchObject([{ outcome }, { done: false, outcome }]);
});

test('a peer with the same data keeps the steps that it takes alone', async () => {
  const [, long] = await simulateLoop((join, shard) => descend(join, [20, 150][shard]!, () => 1, shard), {
    peers: 2,
    stepMs: 100,
  });
  expect(errorOf(long!.w)).toBeLessThan(0.05);
  expect(long).toMatchObject({ done: false, warnings: [] });
});

test('the peers that are present divide all shared data', async () => {
  const shares = await simulateLoop(
    async (join, shard) => {
      if (shard === 1) return [];
      const w = new Float32Array(SIZE);
      const swarm = await join({ tensors: { w }, onWarning: () => {} });
      const share = [...swarm.split(samples)];
      for (const sample of share) {
        w.set(w.map((value) => value + 0.01 * (sample - value)));
        await swarm.step();
      }
      await swarm.finish();
      return share;
    },
    { peers: 3 },
  );
  expect(shares.map(({ length }) => length)).toEqual([30, 0, 30]);
  expect(shares.flat().sort((a, b) => a - b)).toEqual(samples);
});

test.each(['never starts', 'fails before its first step'])(
  'finish throws if a site %s, and keeps the model',
  async (kind) => {
    const [first] = await simulateLoop(
      async (join, shard) => {
        if (shard === 0) return descend(join, 100, () => 1, shard);
        if (kind !== 'never starts') await (await join({ tensors: { w: new Float32Array(SIZE) } })).leave();
        return null;
      },
      { peers: 2, stepMs: 100 },
    );
    expect(first!.outcome).toMatchObject({ code: 'SWARM_INCOMPLETE', message: expect.stringContaining('shard 1') });
    expect(errorOf(first!.w)).toBeLessThan(0.1);
  },
);
