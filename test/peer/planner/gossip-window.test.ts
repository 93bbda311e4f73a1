import { expect, test } from 'vitest';
import { GossipWindow } from '../../../peer/planner/gossip-window.ts';

/** Returns a window, and a function that ends a round of some length in which the peer has used its whole limit. */
function gossip() {
  let nowMs = 0;
  const window = new GossipWindow({ nowMs: () => nowMs, after: () => () => {} }, null);
  const round = (ms: number, queuedMs: number) => {
    nowMs += ms;
    window.update({ peers: 64, queuedMs, bytes: (window.limit * ms) / 1000, computeMs: ms, arrivedBytes: 0 });
    return window.limit;
  };
  return { window, round };
}

test('a queue during which nothing arrives, as on a busy processor, only halves the limit', () => {
  const { window, round } = gossip();
  const before = window.limit;
  expect(round(1_000, 5_000)).toBe(before / 2);
});

test('the limit recovers with time, however long the rounds have become', () => {
  const { round } = gossip();
  const lowered = round(8_000, 5_000);
  expect(round(8_000, 0)).toBe(2 * lowered);
});
