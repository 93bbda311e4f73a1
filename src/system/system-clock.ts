import { performance } from 'node:perf_hooks';
import type { Clock } from './clock.ts';

/** `setTimeout` fires immediately if the delay exceeds 31 bits (about 25 days), so longer delays are chained. */
export const MAX_TIMEOUT_MS = 2 ** 31 - 1;

/**
 * The real clock. It is monotonic within a process, even if the wall clock is adjusted. Its timers keep the process
 * alive, so cancel those that are no longer needed.
 */
export const systemClock: Clock = {
  nowMs: () => performance.timeOrigin + performance.now(),

  after(delayMs, action) {
    let timer: NodeJS.Timeout;
    const arm = (leftMs: number) => {
      timer =
        leftMs > MAX_TIMEOUT_MS
          ? setTimeout(() => arm(leftMs - MAX_TIMEOUT_MS), MAX_TIMEOUT_MS)
          : setTimeout(action, leftMs);
    };
    arm(delayMs);
    return () => clearTimeout(timer);
  },
};
