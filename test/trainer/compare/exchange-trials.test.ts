import { expect, test } from 'vitest';
import type { ExchangeSetting } from '../../../peer/planner/round-planner.ts';
import { exchangeTrials, fastest, MAX_TRIALS } from '../../../trainer/compare/exchange-trials.ts';
import { system } from './runs.ts';

const given = { localSteps: 4, partitions: 4, density: 0.01 };
const search = { metric: 'accuracy', seed: 1 } as const;

const runOf = (seconds: number) => system('partial', [seconds]).runs[0]!;

/** A fake run whose time grows with the distance from the best setting. */
const secondsOf = ({ localSteps, partitions, density }: ExchangeSetting) =>
  1 + Math.abs(Math.log2(localSteps / 16)) + Math.abs(Math.log2(partitions)) + Math.abs(Math.log2(density / 0.05));

test('the search tries each setting once, and finds the best of 144 with a third of them', async () => {
  const trials = await exchangeTrials(given, { ...search, trials: 48 }, async (setting) => runOf(secondsOf(setting)));
  expect(trials).toHaveLength(49);
  expect(trials![0]!.setting).toEqual(given);
  expect(new Set(trials!.map(({ setting }) => JSON.stringify(setting))).size).toBe(49);
  expect(fastest(trials!, 'accuracy').setting).toEqual({ localSteps: 16, partitions: 1, density: 0.05 });
});

test('the search stops when all settings were tried or a run is interrupted', async () => {
  const run = runOf(1);
  const all = await exchangeTrials(given, { ...search, trials: MAX_TRIALS }, async () => run);
  expect(all).toHaveLength(6 * 4 * 6);
  expect(fastest(all!, 'accuracy').setting).toEqual(given);
  let runs = 0;
  expect(await exchangeTrials(given, { ...search, trials: 5 }, async () => (++runs < 3 ? run : null))).toBeNull();
});
