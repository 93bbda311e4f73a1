import type { Clock } from './clock.ts';

/** A group of one-shot and repeating timers that `stop` cancels together. */
export class PeriodicTasks {
  readonly #clock: Clock;
  readonly #cancels = new Set<() => void>();
  stopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs `task` immediately and then every `intervalMs`. */
  every(intervalMs: number, task: () => void): void {
    if (this.stopped) return;
    task();
    this.after(intervalMs, () => this.every(intervalMs, task));
  }

  /** Runs `task` once after `delayMs`. Returns a function that cancels it. */
  after(delayMs: number, task: () => void): () => void {
    if (this.stopped) return () => {};
    const cancel = this.#clock.after(delayMs, () => {
      this.#cancels.delete(cancel);
      task();
    });
    this.#cancels.add(cancel);
    return () => {
      this.#cancels.delete(cancel);
      cancel();
    };
  }

  stop(): void {
    this.stopped = true;
    for (const cancel of this.#cancels) cancel();
  }

  [Symbol.dispose](): void {
    this.stop();
  }
}
