import { expect, test } from 'vitest';
import { DelayMeter } from '../../../peer/progress/delay-meter.ts';

test('without updates or rounds the delay is one round, and there is no age', () => {
  const meter = new DelayMeter();
  expect([meter.delayRounds(), meter.ageSeconds()]).toEqual([1, null]);
  meter.applied({ publishedAtMs: 0, residualMs: 0 }, 500);
  expect(meter.delayRounds()).toBe(1);
  meter.round(0);
  expect(meter.delayRounds()).toBe(1);
});

test('the delay is the number of rounds from publication to application, and at least one', () => {
  const meter = new DelayMeter();
  for (let n = 0; n < 200; n++) {
    meter.round(100);
    meter.applied({ publishedAtMs: 1000, residualMs: 9999 }, 1350);
  }
  expect(meter.delayRounds()).toBeCloseTo(4.5, 6);
  // The average adapts within about twenty values.
  for (let n = 0; n < 60; n++) meter.applied({ publishedAtMs: 1000, residualMs: 0 }, 1000);
  expect(meter.delayRounds()).toBeLessThan(1.01);
});

test('one wrong clock among four peers barely changes the delay', () => {
  const meter = new DelayMeter();
  for (let n = 0; n < 1000; n++) {
    meter.round(100);
    meter.applied({ publishedAtMs: n % 4 === 0 ? -(2 ** 31) : 1000, residualMs: 0 }, 1200);
  }
  expect(meter.delayRounds()).toBeLessThan(12);
});

test('ages include the time in the residual, and clock skew cannot make them negative', () => {
  const meter = new DelayMeter();
  meter.applied({ publishedAtMs: 1000, residualMs: 500 }, 1250);
  expect(meter.ageSeconds()).toEqual({ p50: 0.75, p99: 0.75 });
  const ahead = new DelayMeter();
  ahead.applied({ publishedAtMs: 5000, residualMs: 0 }, 1000);
  expect(ahead.ageSeconds()).toEqual({ p50: 0, p99: 0 });
});

test('quantiles cover only the most recent ages', () => {
  const meter = new DelayMeter();
  const apply = (ageMs: number) => meter.applied({ publishedAtMs: 0, residualMs: 0 }, ageMs);
  for (let n = 1; n <= 1000; n++) apply(n);
  expect(meter.ageSeconds()!.p50).toBeCloseTo(0.5, 2);
  expect(meter.ageSeconds()!.p99).toBeCloseTo(0.99, 2);
  for (let n = 0; n < 5000; n++) apply(7000);
  expect(meter.ageSeconds()).toEqual({ p50: 7, p99: 7 });
});
