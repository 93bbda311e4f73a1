import { expect, test } from 'vitest';
import { exceedsChance } from '../../../peer/sync/conflict-board.ts';

test.each([
  ['no alarm', [0, 0], 2, false],
  ['one weak alarm among four peers', [0.25], 4, true],
  ['a few weak alarms among 32 peers', [0.25, 0.25, 0.5], 32, false],
  ['one site of sixteen with its own classes', [1], 16, true],
  ['weak alarms on half of 64 peers', new Array(32).fill(0.25), 64, true],
])('judges %s', (_, levels, peers, isConflict) => {
  expect(exceedsChance(levels, peers)).toBe(isConflict);
});
