/** @module-tag slow */
import { expect, test } from 'vitest';
import { type Failure, runExitCodeCampaign } from '../campaign/campaign.ts';
import { drawJob } from '../campaign/exit-codes/draw-job.ts';
import { successRates } from '../campaign/exit-codes/success-rate.ts';

/** Seeds of `npm run simulate -- --exit-codes` that have found faults. */
const SEEDS = [13, 18, 98, 99, 107, 124, 178, 183, 250];

test('a job that once exited with 0 and a wrong model no longer does', async () => {
  const failures: Failure[] = [];
  const onFailure = (failure: Failure) => failures.push(failure);
  for (const first of SEEDS) await runExitCodeCampaign({ seeds: { first, count: 1, step: 1 }, onFailure, trace: null });
  expect(failures).toEqual([]);
});

test('a job that exits with 0 has saved a good model, and most jobs do', async () => {
  const failures: Failure[] = [];
  const onFailure = (failure: Failure) => failures.push(failure);
  const { tally } = await runExitCodeCampaign({ seeds: { first: 1, count: 20, step: 1 }, onFailure, trace: null });
  expect(failures).toEqual([]);
  expect(successRates(tally).filter(({ isEnough }) => !isEnough)).toEqual([]);
});

test('a preempted loop with a buffer gives the same trace every time', async () => {
  const traceOf = async () => {
    const lines: string[] = [];
    const seeds = { first: 107, count: 1, step: 1 };
    await runExitCodeCampaign({ seeds, onFailure: () => {}, trace: (line) => lines.push(line) });
    return lines;
  };
  expect(await traceOf()).toEqual(await traceOf());
});

test('a product that refuses all scenarios does not pass', () => {
  const jobs = Array.from({ length: 20 }, (_, seed) => drawJob(seed));
  expect(successRates(jobs.map((job) => ({ job, hasSucceeded: job.kind === 'own loop' })))).toEqual([
    { text: 'own loop: 10 of 10 jobs exited with 0', isEnough: true },
    { text: 'scenario: 0 of 10 jobs exited with 0, which is too few', isEnough: false },
  ]);
});
