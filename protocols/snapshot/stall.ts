import type { Clock } from '../../src/support/clock.ts';
import { MurmurError } from '../../src/support/errors.ts';
import type { Channel } from '../network.ts';
import { STALL_TIMEOUT_MS } from './constants.ts';

/**
 * Awaits `step`, an operation on `channel`. Aborts the channel and throws TIMED_OUT if the operation takes longer than
 * `STALL_TIMEOUT_MS`.
 */
export async function withStallTimeout<T>(clock: Clock, channel: Channel, step: Promise<T>): Promise<T> {
  let stalled = false;
  const cancel = clock.after(STALL_TIMEOUT_MS, () => {
    stalled = true;
    channel.abort();
  });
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
