import { expect, test } from 'vitest';
import {
  AVERAGING_MS,
  MIN_PACED_BYTES_PER_SECOND,
} from '../../../../../protocols/transports/libp2p/budget/constants.ts';
import { type TrafficClass, UploadShaper } from '../../../../../protocols/transports/libp2p/budget/upload-shaper.ts';
import { sleep } from '../../../../../src/system/clock.ts';
import { VirtualClock } from '../../../../../src/system/virtual-clock.ts';

const BUDGET = 20_000;
const SECONDS = 100;

/** A shaper on a virtual clock, with senders that always have more to send. */
function uplink() {
  const clock = new VirtualClock();
  const total = { bytes: 0 };
  const shaper = new UploadShaper(clock, { budget: BUDGET, bytesSent: () => total.bytes });
  const stream = (trafficClass: TrafficClass) => {
    const sent = { bytes: 0, lastMs: clock.nowMs(), longestGapMs: 0 };
    const turn = (bytes: number) => {
      sent.bytes += bytes;
      total.bytes += bytes;
      sent.longestGapMs = Math.max(sent.longestGapMs, clock.nowMs() - sent.lastMs);
      sent.lastMs = clock.nowMs();
      shaper.spend(trafficClass, bytes);
      shaper.wait(trafficClass, turn);
    };
    shaper.wait(trafficClass, turn);
    return sent;
  };
  const control = (bytesPerSecond: number) => {
    total.bytes += bytesPerSecond;
    clock.after(1000, () => control(bytesPerSecond));
  };
  return { shaper, total, stream, control, pass: (seconds: number) => clock.run(sleep(clock, 1000 * seconds)) };
}

test('control traffic and paced streams together use the budget, and no more', async () => {
  const { total, stream, control, pass } = uplink();
  control(BUDGET / 3);
  stream('updates');
  stream('circuits');
  await pass(SECONDS);
  expect(total.bytes / SECONDS / BUDGET).toBeCloseTo(1, 1);
});

test('many circuits share evenly, and starve neither updates nor transfers', async () => {
  const { stream, pass } = uplink();
  const circuits = Array.from({ length: 12 }, () => stream('circuits'));
  const others = [stream('updates'), stream('transfers')];
  await pass(SECONDS);
  for (const { bytes } of others) expect(bytes / SECONDS / BUDGET).toBeCloseTo(1 / 3, 2);
  for (const { bytes, longestGapMs } of circuits) {
    expect(bytes / SECONDS / BUDGET).toBeCloseTo(1 / 3 / circuits.length, 2);
    expect(longestGapMs).toBeLessThan(2_000);
  }
});

test('updates still move if control traffic alone exceeds the budget', async () => {
  const { stream, control, pass } = uplink();
  control(2 * BUDGET);
  const updates = stream('updates');
  await pass(SECONDS);
  expect(updates.bytes / SECONDS / MIN_PACED_BYTES_PER_SECOND).toBeCloseTo(1, 1);
});

test('only updates may spend unused budget at once, and only up to a limit', async () => {
  const { shaper, pass } = uplink();
  await pass(30);
  expect(shaper.available('updates')).toBeGreaterThanOrEqual(30 * BUDGET);
  expect(shaper.available('circuits')).toBeLessThan(BUDGET / 4);
  await pass(3600);
  expect(shaper.available('updates')).toBeLessThan((AVERAGING_MS / 1000 + 1) * BUDGET);
});
