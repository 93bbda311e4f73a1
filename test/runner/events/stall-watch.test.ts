import { expect, test } from 'vitest';
import type { PeerEvent } from '../../../peer/events/events.ts';
import { StallWatch } from '../../../runner/events/stall-watch.ts';
import type { MurmurError } from '../../../src/support/errors.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';

const HOUR_MS = 3_600_000;

/** Returns the hour in which a peer counts as stuck, if it reports its progress every half hour. */
async function stallHour(progressAt: (hour: number) => { samples: number; updates: number }, busyMs = 0) {
  const clock = new VirtualClock();
  const { promise, resolve } = Promise.withResolvers<MurmurError>();
  using watch = new StallWatch(clock, () => busyMs, resolve);
  for (let hour = 0; hour < 20; hour += 0.5) {
    const { samples, updates } = progressAt(hour);
    const progress = { samples, applied: { b: updates }, bytesSent: hour };
    clock.after(hour * HOUR_MS, () => watch.record({ type: 'progress', peer: 'a', progress } as unknown as PeerEvent));
  }
  expect(await clock.run(promise)).toMatchObject({ code: 'TIMED_OUT' });
  return Math.floor(clock.nowMs() / HOUR_MS);
}

test('a run is stuck an hour after its last step, although its peers still report', async () => {
  expect(await stallHour((hour) => ({ samples: Math.min(hour, 5), updates: 0 }))).toBe(6);
});

test('updates that arrive are progress', async () => {
  expect(await stallHour((hour) => ({ samples: 1, updates: Math.min(hour, 5) }))).toBe(6);
});

test('long rounds get their time', async () => {
  expect(await stallHour(() => ({ samples: 1, updates: 0 }), 3 * HOUR_MS)).toBe(4);
});
