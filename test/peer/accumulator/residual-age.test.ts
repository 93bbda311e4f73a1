import { expect, test } from 'vitest';
import { ResidualAge } from '../../../peer/accumulator/residual-age.ts';
import { mass } from '../../../peer/accumulator/vectors/residual-survey.ts';

/** The times of a round that took ten milliseconds. */
const at = (nowMs: number) => ({ beganMs: nowMs - 10, nowMs });

function ageOf(partitions: number): ResidualAge {
  const age = new ResidualAge();
  age.repartition(partitions);
  return age;
}

test('new steps are dated midway since the last publication', () => {
  const age = ageOf(1);
  age.publish(0, 5, 0, at(1100));
  expect(age.publish(0, 5, 0, at(1400))).toBe(150);
});

test('the first steps are dated from the start of the first round, in every partition', () => {
  const age = ageOf(2);
  expect(age.publish(0, 1, 0, at(1010))).toBe(5);
  expect(age.publish(1, 1, 0, at(1040))).toBe(20);
});

test('unpublished values keep their mean time, weighted by mass', () => {
  const age = ageOf(1);
  expect(age.publish(0, 4, 3, { beganMs: 0, nowMs: 100 })).toBe(50);
  // A quarter of the mass is new, with mean time 150. The rest has mean time 50.
  expect(age.publish(0, 4, 0, at(200))).toBe(200 - (0.25 * 150 + 0.75 * 50));
});

test('partitions age independently, and more if they are published less often', () => {
  const age = ageOf(2);
  expect(age.publish(0, 1, 0, { beganMs: 0, nowMs: 100 })).toBe(50);
  expect(age.publish(1, 1, 0, at(200))).toBe(100);
  expect(age.publish(0, 1, 0, at(300))).toBe(100);
});

test('zero or shrinking mass never gives a negative or NaN age', () => {
  const age = ageOf(1);
  expect(age.publish(0, 0, 0, at(10))).toBe(5);
  age.publish(0, 9, 9, at(20));
  expect(age.publish(0, 3, 0, at(30))).toBeGreaterThan(0);
  expect(age.publish(0, 1, 0, at(0))).toBe(0);
});

test('mass is the L1 norm of a range', () => {
  expect(mass(Float32Array.of(1, -2, 4, -8), 1, 3)).toBe(6);
  expect(mass(Float32Array.of(1), 1, 1)).toBe(0);
});
