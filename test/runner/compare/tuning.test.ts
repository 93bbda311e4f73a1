import { expect, test } from 'vitest';
import { RIVALS } from '../../../loop/script/strategies.ts';
import type { TrialPlan } from '../../../runner/compare/comparison.ts';
import type { ParameterRanges } from '../../../runner/compare/parameters.ts';
import { tuningWarnings, widenedRanges } from '../../../runner/compare/tuning/remarks.ts';
import { tune } from '../../../runner/compare/tuning/tune.ts';
import { configError } from '../../../src/support/errors.ts';
import { runOf, TARGET } from './comparisons.ts';

/** The steps that a trial needs, and the seconds of each. Null if it diverges. */
type Model<Key extends string> = (
  values: Record<Key, number>,
  seed: number,
) => { steps: number; stepSeconds?: number } | null;

async function tuned<Key extends string>(
  ranges: ParameterRanges,
  model: Model<Key>,
  { trials = 8, lengths = 'searched' as TrialPlan['lengths'], favoredSeeds = 0 } = {},
) {
  const seeds = new Set<number>();
  const tuning = await tune({
    space: { ranges, trials, favoredSeeds },
    target: TARGET,
    range: { shortest: 1, isWhole: true, own: null },
    plan: { lengths, maxMinutes: 30 },
    firstSeed: 1,
    async train(trial) {
      seeds.add(trial.seed);
      const { steps, stepSeconds = 1 } = model(trial.tuned as Record<Key, number>, trial.seed) ?? { steps: null };
      if (trial.length === null) return runOf(steps && steps * stepSeconds, {}, trial);
      const total = { seconds: 1 + trial.length * stepSeconds, bytes: 0, samples: 0 };
      const finalScore = steps && 1 + (steps / trial.length) ** 0.3;
      return runOf(null, { finalScore }, { ...trial, total, steps: trial.length });
    },
  });
  return { ...tuning, seeds: [...seeds], warnings: tuningWarnings({ ...tuning, name: 'toy' }) };
}

const bowl = (value: number, best: number) => 1 + Math.log(value / best) ** 2 / 4;
const LR = { lr: { low: 0.001, high: 0.01 } };

test.each([0.0002, 0.001, 0.004, 0.01, 0.08])('finds a best value of %d, also beyond the range', async (best) => {
  const tuning = await tuned<'lr'>(LR, ({ lr }) => ({ steps: 500 * bowl(lr, best) }));
  expect(bowl(tuning.best['lr'] as number, best)).toBeLessThan(1.05);
  expect([tuning.trials.length, tuning.seeds, tuning.warnings]).toEqual([8, [1_000_001], []]);
  expect(Math.abs(Math.log(tuning.length! / 500))).toBeLessThan(0.1);
  expect('lr' in widenedRanges(tuning)).toBe(best !== 0.004);
});

test.each([0.0003, 0.004, 0.5, 3])(
  'finds a learning rate of %d from 0.1, although high rates diverge',
  async (best) => {
    const model = ({ lr }: { lr: number }) => (lr > 5 * best ? null : { steps: 500 * bowl(lr, best) });
    const tuning = await tuned({ lr: { low: 0.1 / 3, high: 0.3 } }, model, { favoredSeeds: 1 });
    expect(Math.abs(Math.log((tuning.best['lr'] as number) / best))).toBeLessThan(Math.log(1.45));
  },
);

test('on the measured seeds, avoids a value at which one of them diverges', async () => {
  const model: Model<'lr'> = ({ lr }, seed) => (seed === 2 && lr > 0.003 ? null : { steps: 500 * bowl(lr, 0.0032) });
  const { best, seeds } = await tuned(LR, model, { favoredSeeds: 3 });
  expect([best, seeds]).toEqual([{ lr: 0.00237 }, [1, 2, 3]]);
});

test('ranks by time instead of by the score at one length, with about two runs per trial', async () => {
  // Longer rounds need more steps, but each step is faster.
  const model = ({ h }: { h: number }) => ({ steps: 400 + h, stepSeconds: 1 + 64 / h });
  const { best, trials } = await tuned({ h: { low: 20, high: 80, isWhole: true } }, model);
  expect(best['h']).toBeGreaterThan(110);
  expect(best['h']).toBeLessThan(230);
  expect(trials.slice(1).reduce((sum, { runs }) => sum + runs, 0) / 7).toBeLessThanOrEqual(2.3);
});

test.each(['diloco', 'sparseloco'])(
  'eight trials vary all parameters of %s, even if the first always gains',
  async (name) => {
    const { trials } = await tuned<'local_steps'>(RIVALS[name]!, (values) => ({ steps: 1e5 / values.local_steps }));
    expect(trials).toHaveLength(8);
    for (const key of Object.keys(RIVALS[name]!))
      expect(new Set(trials.map(({ parameters }) => parameters[key])).size, key).toBeGreaterThan(1);
  },
);

test('takes fewer trials only if there are fewer points, and stays within the bounds', async () => {
  const values = async (ranges: ParameterRanges) =>
    (await tuned<'x'>(ranges, ({ x }) => ({ steps: 100 * x }))).trials.map(({ parameters }) => parameters['x']);
  expect(await values({ x: { choices: [16, 32] } })).toEqual([16, 32]);
  expect(await values({ x: { low: 1, high: 4, isWhole: true } })).toEqual([2, 4, 1, 3]);
  expect(await values({ x: { low: 1, high: 9, isWhole: true } })).toHaveLength(8);
  const bounded = (await values({ x: { low: 2, high: 4, scale: 'linear', min: 1.5 } })) as number[];
  expect([bounded.length, Math.min(...bounded)]).toEqual([8, 1.5]);
});

test('warns of a best value at the edge, but not at a bound, and of a parameter without effect', async () => {
  const model = ({ x }: { x: number }) => ({ steps: 1000 / x ** 0.3 });
  expect((await tuned({ ...LR, x: { low: 1, high: 4 } }, model)).warnings).toEqual([
    'With toy, lr had no effect.',
    expect.stringContaining('at the edge of what was tried, with x=64'),
  ]);
  expect((await tuned({ x: { low: 1, high: 4, max: 6 } }, model)).warnings).toEqual([]);
});

test('a trial that diverges or fails loses, even if it is the first', async () => {
  const tuning = await tuned<'lr'>(LR, ({ lr }) => {
    if (lr > 0.005) throw configError('lr', 'is too high', 'lower it');
    return lr > 0.002 ? null : { steps: 500 * bowl(lr, 0.001) };
  });
  expect([tuning.best, tuning.warnings]).toEqual([
    { lr: 0.001 },
    [expect.stringContaining('1 of 8 trials of toy failed')],
  ]);
  const failing = () => Promise.reject(configError('lr', 'is unknown', 'remove it'));
  const plan = { lengths: [], maxMinutes: 1 };
  const init = { space: { ranges: LR, trials: 2 }, target: TARGET, plan, firstSeed: 1, train: failing };
  await expect(tune({ ...init, range: { shortest: 1, isWhole: true, own: null } })).rejects.toThrow('is unknown');
});

test.each([
  ['no length', []],
  ['a length that all trials miss', [10]],
  ['a length that all trials meet', [1000]],
  ['several lengths', [10, 30, 100]],
])('finds the best value with %s', async (_, lengths) => {
  const { best } = await tuned<'lr'>(LR, ({ lr }) => ({ steps: 25 * bowl(lr, 0.01) }), { lengths });
  expect(best).toEqual({ lr: 0.01 });
});
