/** @module-tag slow */
import { expect, test } from 'vitest';
import { fairWeight } from '../../../peer/sync/rule/fair-weight.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import type { LoopInit } from '../../support/simulated-loops.ts';

/** Two loops of speeds 1:4 pull the weights toward `goalOf(shard)`, with noise. Returns the mean of the final weights. */
async function tugOfWar(init: Partial<LoopInit>, goalOf: (shard: number) => number) {
  const world = new LoopWorld();
  await world.run(async () => {
    const loops = await world.joinAll(2, (shard) => ({
      initial: 3,
      maxSteps: 500,
      stepMs: [400, 100][shard]!,
      ...init,
    }));
    await Promise.all(
      loops.map(async (loop, shard) => {
        const random = seededRandom(shard);
        const { weights, sidecar } = loop;
        const pull = () => {
          const rate = 0.04 * Math.max(0, 1 - loop.progress / 500);
          for (let i = 0; i < weights.length; i++)
            weights[i]! += rate * (goalOf(shard) + random.uniform() - 0.5 - weights[i]!);
        };
        while (!sidecar.status.isDone) await loop.train(1, pull);
        await loop.finish();
      }),
    );
  });
  const { weights } = world.loops[0]!;
  return weights.reduce((sum, value) => sum + value) / weights.length;
}

test.each(['never', 'always'] as const)(
  'a fast peer does not drown one with other data (streaming: %s)',
  async (streaming) => {
    // Counting every step alike would end at 0.6.
    expect(Math.abs(await tugOfWar({ size: 4_000, streaming }, (shard) => 2 * shard - 1))).toBeLessThan(0.2);
  },
);

/** Two loops pull the weights toward -1 and 1. Returns the mean of the final weights. */
async function biasAfter(steps: readonly number[], stepMs: readonly number[]) {
  const world = new LoopWorld(undefined, { size: 4_000, streaming: 'always', initial: 0 });
  await world.run(async () => {
    const loops = await world.joinAll(2, (shard) => ({ stepMs: stepMs[shard]! }));
    await Promise.all(
      loops.map(async (loop, shard) => {
        const random = seededRandom(shard);
        const { weights } = loop;
        await loop.train(steps[shard]!, () => {
          for (let i = 0; i < weights.length; i++)
            weights[i]! += 0.04 * (2 * shard - 1 + random.uniform() - 0.5 - weights[i]!);
        });
        await loop.finish();
      }),
    );
  });
  const { weights } = world.loops[0]!;
  return weights.reduce((sum, value) => sum + value) / weights.length;
}

test.each([
  { steps: [200, 200], stepMs: [100, 100] },
  { steps: [200, 205], stepMs: [100, 100] },
  { steps: [200, 230], stepMs: [100, 100] },
  { steps: [230, 200], stepMs: [100, 100] },
  { steps: [400, 200], stepMs: [100, 200] },
])('neither of two peers with opposite data wins after $steps steps of $stepMs ms', async ({ steps, stepMs }) => {
  expect(Math.abs(await biasAfter(steps, stepMs))).toBeLessThan(0.03);
});

test('with mixed shards, every sample counts alike', () => {
  const small = { steps: 4, batchSize: 8 };
  const large = { steps: 1, batchSize: 32 };
  const weightsOf = (scaling: 'linear' | 'adaptive', conflict: number) => [
    fairWeight({ own: small, others: [large], scaling, conflict }),
    fairWeight({ own: large, others: [small], scaling, conflict }),
  ];
  expect(weightsOf('linear', 0)).toEqual([0.625, 2.5]);
  const [ofSmall, ofLarge] = weightsOf('adaptive', 0);
  expect(ofLarge! / ofSmall!).toBeCloseTo(2);
  expect(fairWeight({ own: { steps: 1, batchSize: null }, others: [small], scaling: 'linear', conflict: 0 })).toBe(1);
});
