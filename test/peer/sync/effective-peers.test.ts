import { expect, test } from 'vitest';
import { effectivePeers } from '../../../peer/sync/effective-peers.ts';

const times = (count: number, speed: number) => new Array<number>(count).fill(speed);

test.each([
  ['equal peers count in full', 16, times(16, 1), 16],
  ['slow peers hardly count', 16, [...times(8, 1), ...times(8, 0.05)], 8.8],
  ['a slow peer gets the same number', 16, [...times(8, 20), ...times(8, 1)], 8.8],
  ['peers of unknown speed count in full', 16, times(8, 1), 16],
  ['speeds do not matter in a small swarm', 3, [1, 0.1, 0.1], 3],
])('%s', (_, members, speeds, expected) => {
  expect(effectivePeers(members, speeds)).toBeCloseTo(expected, 1);
});
