/** @module-tag slow */
import { expect, test } from 'vitest';
import { type Failure, runSampleCampaign } from '../campaign/campaign.ts';

/** Seeds of `npm run simulate -- --samples`. */
test.each([
  ['a scenario with crashes and unequal speeds', 22],
  ['a synchronous scenario with crashes', 14],
  ['a loop over epochs that restarts', 15],
  ['a loop with a shared total of steps and unequal speeds', 25],
  ['a loop on a stream with a slow peer and a lost one', 13],
])('%s exits with 0, and has trained on every sample once per epoch', async (_, first) => {
  const failures: Failure[] = [];
  const onFailure = (failure: Failure) => failures.push(failure);
  const { tally } = await runSampleCampaign({ seeds: { first, count: 1, step: 1 }, onFailure, trace: null });
  expect(failures).toEqual([]);
  expect(tally[0]!.hasSucceeded).toBe(true);
});
