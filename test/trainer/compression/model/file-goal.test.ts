import { expect, test } from 'vitest';
import { fileGoal } from '../../../../trainer/compression/model/file-goal.ts';
import { failureOf } from '../../../support/failures.ts';

test.each([
  ['50 kB', { bytes: 50_000 }],
  ['50kb', { bytes: 50_000 }],
  ['1.5 MB', { bytes: 1_500_000 }],
  ['2 MiB', { bytes: 2 ** 21 }],
  ['800 B', { bytes: 800 }],
  ['0.2 points', { loss: 0.002 }],
  ['1 point', { loss: 0.01 }],
  ['0.5%', { loss: 0.005 }],
  ['0.02 nats', { loss: 0.02 }],
])('parses %s', (text, goal) => {
  expect(fileGoal(text)).toEqual(goal);
});

test.each(['', '50', 'small', '0 kB', '-3 kB', '0 points', '0.2'])('rejects "%s"', async (text) => {
  const refusal = await failureOf(() => fileGoal(text), 'CONFIG_INVALID');
  expect(refusal.message).toContain("'50 kB' or '0.2 points'");
});
