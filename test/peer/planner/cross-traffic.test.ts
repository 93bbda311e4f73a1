import { expect, test } from 'vitest';
import { CrossTraffic } from '../../../peer/planner/cross-traffic.ts';

test('a sender that loses a part of its throughput leaves over a third of the link for a while', () => {
  const traffic = new CrossTraffic();
  traffic.measured(100, 0);
  traffic.measured(95, 1_000);
  expect(traffic.limit(1_000)).toBe(Number.POSITIVE_INFINITY);
  traffic.measured(75, 2_000);
  expect(traffic.limit(4_000)).toBeCloseTo(55);
  expect(traffic.limit(6_000)).toBe(Number.POSITIVE_INFINITY);
});

test('a throughput that stays lower for a minute is the new capacity', () => {
  const traffic = new CrossTraffic();
  traffic.measured(100, 0);
  for (let atMs = 5_000; atMs <= 70_000; atMs += 5_000) traffic.measured(75, atMs);
  expect(traffic.limit(70_000)).toBe(Number.POSITIVE_INFINITY);
});
