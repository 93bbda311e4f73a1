import { expect, test } from 'vitest';
import { Counters, type TrainedRound } from '../../../peer/progress/counters.ts';
import { encodeFrame } from '../../../protocols/updates/frame.ts';

const output = (fields: Partial<TrainedRound> = {}): TrainedRound => ({
  samples: 100,
  localSteps: 4,

  loss: 0.5,
  lookahead: '2 x residual',
  computeMs: 30,
  ...fields,
});

test('counters accumulate totals and keep the latest value of each gauge', () => {
  const counters = new Counters();
  const frame = encodeFrame({
    from: 0,
    to: 1,
    samples: 100,
    publishedAtMs: 0,
    residualMs: 0,
    partition: 0,
    partitions: 4,
    code: 1,
    magnitudes: [7],
    payload: new Uint8Array(321),
    fingerprint: null,
    signature: null,
  });
  counters.round(output(), 0);
  counters.published(frame);
  counters.round(output({ loss: 0.25, lookahead: '3 x residual' }), 100);
  expect(counters).toMatchObject({ rounds: 2, localSteps: 8, computeMs: 60 });
  expect(counters).toMatchObject({ publishedBytes: frame.length, publishedPayloadBytes: 321 });
  expect(counters).toMatchObject({ loss: 0.25, lookahead: '3 x residual' });
});

test('throughput reflects recent rounds, regardless of their duration', () => {
  const counters = new Counters();
  expect(counters.samplesPerSecond()).toBe(0);
  counters.round(output(), 1000);
  expect(counters.samplesPerSecond()).toBe(0);
  for (let n = 1; n <= 50; n++) counters.round(output(), 1000 + 10 * n);
  expect(counters.samplesPerSecond()).toBeCloseTo(10_000, 3);
  // Rounds take twice as long until the fast ones leave the window.
  for (let n = 1; n <= 500; n++) counters.round(output(), 1500 + 20 * n);
  expect(counters.samplesPerSecond()).toBeCloseTo(5000, 3);
  for (let n = 1; n <= 3; n++) counters.round(output(), 11_500 + 20_000 * n);
  expect(counters.samplesPerSecond()).toBeCloseTo(5, 3);
});
