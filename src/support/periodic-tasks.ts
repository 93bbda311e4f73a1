import type { Clock } from './clock.ts';

/** What a peer does later, or at intervals, beside its rounds, until its life ends. */
export class PeriodicTasks {
  readonly #clock: Clock;
  readonly #cancels = new Set<() => void>();
  stopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Does it at once, and then again and again. */
  every(intervalMs: number, task: () => void): void {
    if (this.stopped) return;
    task();
    this.after(intervalMs, () => this.every(intervalMs, task));
  }

  /** Does it once, after a while. Returns what takes it back. */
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
}
