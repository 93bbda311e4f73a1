import fc from 'fast-check';
import { expect, test } from 'vitest';
import { overlaps, PartitionSchedule } from '../../../../peer/replica/publishing/partition-schedule.ts';
import { ResidualAge } from '../../../../peer/replica/residual-age.ts';

const partitionCounts = fc.integer({ min: 1, max: 40 });

test('a constant number of partitions is visited round-robin from the phase, starting at any round', () => {
  fc.assert(
    fc.property(partitionCounts, fc.nat({ max: 50 }), fc.nat({ max: 1_000 }), (partitions, phase, from) => {
      const schedule = new PartitionSchedule(phase);
      for (let round = from; round < from + 100; round++) {
        expect(schedule.next(round, partitions)).toBe((round + phase) % partitions);
      }
    }),
  );
});

test('no entry is starved while the number of partitions changes', () => {
  const changes = fc.array(fc.record({ partitions: partitionCounts, rounds: fc.integer({ min: 1, max: 9 }) }), {
    maxLength: 20,
  });
  fc.assert(
    fc.property(changes, partitionCounts, fc.nat({ max: 50 }), (before, settled, phase) => {
      const schedule = new PartitionSchedule(phase);
      let round = 0;
      for (const { partitions, rounds } of before) for (let n = 0; n < rounds; n++) schedule.next(round++, partitions);
      const seen = new Set(Array.from({ length: settled }, () => schedule.next(round++, settled)));
      expect(seen.size).toBe(settled);
    }),
  );
});

test('after a change, the partition that has waited longest comes first', () => {
  const schedule = new PartitionSchedule(0);
  for (let round = 0; round < 3; round++) schedule.next(round, 4);
  expect(schedule.next(3, 8)).toBe(6);
  expect(schedule.next(4, 8)).toBe(7);
  expect(schedule.next(5, 4)).toBe(0);
});

test('overlaps cover every old and every new partition exactly', () => {
  fc.assert(
    fc.property(partitionCounts, partitionCounts, (from, to) => {
      const left = new Float64Array(from);
      const filled = new Float64Array(to);
      overlaps(from, to, (old, next, share) => {
        expect(share).toBeGreaterThan(0);
        left[old]! += share;
        filled[next]! += share;
      });
      for (const share of left) expect(share).toBeCloseTo(1, 9);
      for (const shares of filled) expect(shares).toBeCloseTo(from / to, 9);
    }),
  );
});

test('the age of the residual survives repartitioning', () => {
  const age = new ResidualAge(2, 0);
  const round = { beganMs: 0 };
  age.publish(0, 4, 2, { ...round, nowMs: 100 });
  age.publish(1, 8, 8, { ...round, nowMs: 200 });
  age.repartition(1);
  // Mass 2 is dated 50 and mass 8 is dated 100, so the mean is 90. There are no new steps.
  expect(age.publish(0, 10, 0, { ...round, nowMs: 300 })).toBeCloseTo(210, 9);
  age.repartition(4);
  // All of the mass is new since then.
  expect(age.publish(3, 5, 0, { ...round, nowMs: 400 })).toBeCloseTo(50, 9);
});
