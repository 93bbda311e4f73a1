import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { MAX_RATE_BUCKETS, RateLimit } from '../../../src/support/rate-limit.ts';

test('allows at most the burst plus the sustained rate, and every request below that rate', async () => {
  const rates = fc.record({ perSecond: fc.integer({ min: 1, max: 100 }), burst: fc.integer({ min: 1, max: 50 }) });
  const pauses = fc.oneof({ arbitrary: fc.constant(0), weight: 9 }, fc.nat(2000));
  await fc.assert(
    fc.property(rates, fc.array(pauses, { maxLength: 200 }), (rate, waits) => {
      const limit = new RateLimit(rate);
      let nowMs = 1e6;
      const allowedAt: number[] = [];
      for (const wait of waits) {
        nowMs += wait;
        const allows = limit.allows('a', nowMs);
        if (allows) allowedAt.push(nowMs);
        if (wait >= 1001 / rate.perSecond) expect(allows).toBe(true);
      }
      // The bound holds in every interval, so a long pause cannot save up more than one burst.
      const excesses = allowedAt.flatMap((fromMs, first) =>
        allowedAt.slice(first).map((toMs, later) => 1 + later - ((toMs - fromMs) * rate.perSecond) / 1000),
      );
      expect(Math.max(...excesses)).toBeLessThanOrEqual(rate.burst);
    }),
  );
});

test('names have independent buckets', () => {
  const limit = new RateLimit({ perSecond: 1, burst: 2 });
  expect([1, 2, 3].map(() => limit.allows('a', 0))).toEqual([true, true, false]);
  expect(limit.allows('b', 0)).toBe(true);
  expect(limit.allows('a', 1000)).toBe(true);
  expect(limit.allows('a', 1000)).toBe(false);
});

test('setting the clock back grants no extra requests', () => {
  const limit = new RateLimit({ perSecond: 1, burst: 1 });
  expect([5000, 0, 1000].map((nowMs) => limit.allows('a', nowMs))).toEqual([true, false, true]);
});

test('evicts the least recently used bucket at the limit', () => {
  const limit = new RateLimit({ perSecond: 1, burst: 1 });
  limit.allows('first', 0);
  limit.allows('second', 0);
  expect(limit.allows('first', 0)).toBe(false);
  for (let n = 0; n < MAX_RATE_BUCKETS - 1; n++) limit.allows(`other ${n}`, 0);
  expect(limit.allows('first', 0)).toBe(false);
  expect(limit.allows('second', 0)).toBe(true);
});
