import { describe, expect, test } from 'vitest';
import { densityAt } from '../../../peer/strategies/partial.ts';
import { Schedule } from '../../../trainer/learner/learning-rate.ts';
import { swarmConfigOf } from '../../../trainer/learner/swarm-config-of.ts';
import { pinnedManifest, testManifest } from '../../support/manifest.ts';

describe('the learning rate', () => {
  test.each([
    ['constant', [1, 1, 1, 1, 1, 1]],
    ['step', [1, 1, 1, 0.1, 0.1, 0.1]],
    ['linear', [1, 0.5, 0.25, 0.2, 0.01, 0.01]],
    ['cosine', [1, 0.5, 0.146447, 0.095492, 0.01, 0.01]],
    ['warmup-stable-decay', [0.01, 1, 0.691342, 0.5, 0.01, 0.01]],
  ] as const)('%s follows the samples of the swarm, never below its floor', (schedule, shares) => {
    const manifest = testManifest({ training: { learningRate: 0.2, schedule }, limits: { samples: 1000 } });
    const rates = [0, 500, 750, 800, 1000, 2000].map((samples) => new Schedule(manifest).rate(samples));
    rates.forEach((rate, i) => {
      expect(rate).toBeCloseTo(0.2 * shares[i]!, 5);
    });
  });
});

test('the rate warms up before it follows its schedule', () => {
  const manifest = testManifest({
    training: { schedule: 'linear', learningRate: 0.2, warmup: 0.1 },
    limits: { samples: 1000 },
  });
  const rates = [0, 50, 100, 500].map((samples) => new Schedule(manifest).rate(samples) / 0.2);
  for (const [i, share] of [0.01, 0.475, 0.9, 0.5].entries()) expect(rates[i]).toBeCloseTo(share, 9);
});

test('the L1 penalty ends once replicas are pruned', () => {
  const schedule = new Schedule(testManifest({ training: { l1: 1e-4 }, limits: { samples: 1000 } }));
  expect([0, 699, 700, 2000].map((samples) => schedule.l1(schedule.progress(samples)))).toEqual([1e-4, 1e-4, 0, 0]);
});

describe('the density', () => {
  // One pass over all partitions is 2 steps x 16 samples x 4 partitions x 2 peers = 256 samples.
  const densityAfter = (samples: number, warmup: number[]) =>
    densityAt(swarmConfigOf(pinnedManifest({ exchange: { density: 0.05, warmup } })), samples);

  test('advances its warm-up after each pass over all partitions, then stays constant', () => {
    const warmup = [0.5, 0.25];
    expect([0, 255, 256, 511, 512, 1e9].map((samples) => densityAfter(samples, warmup))).toEqual([
      0.5, 0.5, 0.25, 0.25, 0.05, 0.05,
    ]);
    expect(densityAfter(0, [])).toBe(0.05);
  });

  test('never drops below the density in the manifest', () => {
    expect(densityAfter(0, [0.01])).toBe(0.05);
  });
});
