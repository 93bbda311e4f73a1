import type { Clock } from '../../src/support/clock.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { type Channel, MIN_PROGRESS_BYTES } from '../network.ts';
import { STALL_TIMEOUT_MS } from './constants.ts';

/**
 * Awaits `step`, an operation on `channel`. Aborts the channel and throws TIMED_OUT if the operation neither ends nor
 * makes progress within `STALL_TIMEOUT_MS`.
 */
export async function withStallTimeout<T>(clock: Clock, channel: Channel, step: Promise<T>): Promise<T> {
  let stalled = false;
  let cancel = () => {};
  const watch = () => {
    const before = channel.bytesMoved ?? 0;
    cancel = clock.after(STALL_TIMEOUT_MS, () => {
      stalled = (channel.bytesMoved ?? 0) - before < MIN_PROGRESS_BYTES;
      if (stalled) channel.abort();
      else watch();
    });
  };
  watch();
  try {
    return await step;
  } catch (error) {
    if (!stalled) throw error;
    const waitedFor = `peer ${channel.remote} during a snapshot transfer`;
    const hint = 'check whether that peer or its link is overloaded';
    throw new MurmurError({ code: 'TIMED_OUT', waitedFor, timeoutMs: STALL_TIMEOUT_MS, hint });
  } finally {
    cancel();
  }
}
