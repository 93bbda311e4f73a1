import { firstNotified, Notifier, Timeout } from '../../../src/support/notifier.ts';
import { runInSlices, type SlicedTask } from '../../../src/support/sliced-task.ts';
import type { Clock } from '../../../src/system/clock.ts';

/** A loop that sends no chunk for this long, for example because a debugger has stopped it, loses its priority. */
const IDLE_MS = 200;
/** The loop's own work lets the network run at this interval. */
const SLICE_MS = 20;

/** Suspends background work during a sync, because the user's loop is blocked until the sync ends. */
export class LoopPriority {
  readonly #clock: Clock;
  readonly #released = new Notifier();
  readonly #yieldToIo: () => Promise<void>;
  #untilMs = 0;

  constructor(clock: Clock, yieldToIo: () => Promise<void>) {
    this.#yieldToIo = yieldToIo;
    this.#clock = clock;
  }

  /** Call for each chunk of a sync. */
  extend(): void {
    this.#untilMs = this.#clock.nowMs() + IDLE_MS;
  }

  release(): void {
    this.#untilMs = 0;
    this.#released.notify();
  }

  /** Runs work for which the loop is waiting. */
  run<T>(task: SlicedTask<T>): Promise<T> {
    let dueMs = this.#clock.nowMs() + SLICE_MS;
    return runInSlices(task, () => {
      if (this.#clock.nowMs() < dueMs) return undefined;
      dueMs = this.#clock.nowMs() + SLICE_MS;
      return this.#yieldToIo();
    });
  }

  /** Lets pending I/O run, and then waits for the sync that is in progress, if any. */
  readonly pause = async (): Promise<void> => {
    await this.#yieldToIo();
    await this.afterSync();
  };

  /** Waits for the sync that is in progress, if any. */
  readonly afterSync = async (): Promise<void> => {
    while (this.#clock.nowMs() < this.#untilMs) {
      using timeout = new Timeout(this.#clock, IDLE_MS);
      await firstNotified([this.#released, timeout]);
    }
  };
}
