import type { UpdateLog } from '../../src/sum/update-log.ts';
import { Notifier } from '../../src/support/notifier.ts';
import type { Clock } from '../../src/system/clock.ts';
import {
  BATCH_FREE_ORIGINS,
  BATCH_INTERVAL_MS,
  BATCH_INTERVAL_MS_PER_ORIGIN,
  MAX_BATCH_INTERVAL_MS,
} from './constants.ts';

/**
 * The shared timer of a relaying source, which sends accumulated updates to all receivers at the same moment. If
 * nothing has accumulated for a receiver, its next update is sent immediately, and it then rejoins the shared timer.
 */
export class BatchTimer {
  readonly #clock: Clock;
  readonly #log: UpdateLog;
  readonly #intervalEnded = new Notifier();
  /** Cancels the timer. Null if no subscription is waiting. */
  #cancel: (() => void) | null = null;

  constructor(components: { readonly clock: Clock; readonly log: UpdateLog }) {
    this.#clock = components.clock;
    this.#log = components.log;
  }

  /**
   * Calls `resume` when the current interval ends, starting one if needed. Returns a function that cancels the call.
   */
  onIntervalEnd(resume: () => void): () => void {
    if (this.#cancel === null) {
      const intervalMs = Math.max(
        BATCH_INTERVAL_MS,
        BATCH_INTERVAL_MS_PER_ORIGIN * (this.#log.heldOrigins - BATCH_FREE_ORIGINS),
      );
      this.#cancel = this.#clock.after(Math.min(MAX_BATCH_INTERVAL_MS, intervalMs), () => {
        this.#cancel = null;
        this.#intervalEnded.notify();
      });
    }
    return this.#intervalEnded.onNext(resume);
  }

  /** Cancels the timer. Stop the waiting subscriptions first. */
  stop(): void {
    this.#cancel?.();
    this.#cancel = null;
  }
}
