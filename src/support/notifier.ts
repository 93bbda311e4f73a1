import type { Clock } from '../system/clock.ts';

/** An async condition variable: `notify` wakes every caller that is currently waiting. */
export class Notifier {
  #waiting = new Set<() => void>();

  notify(): void {
    if (this.#waiting.size === 0) return;
    const waiting = this.#waiting;
    this.#waiting = new Set();
    for (const wake of waiting) wake();
  }

  /** Resolves at the next `notify`, or when `signal` aborts. */
  wait(signal?: AbortSignal): Promise<void> {
    return firstNotified([this], signal);
  }

  /** Calls `wake` once at the next `notify`. Returns a function that removes the listener. */
  onNext(wake: () => void): () => void {
    this.#waiting.add(wake);
    return () => this.#waiting.delete(wake);
  }
}

/** Resolves when any of the notifiers fires or `signal` aborts, and then removes all its listeners. */
export function firstNotified(notifiers: readonly (Notifier | null)[], signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    const wake = () => {
      for (const cancel of cancels) cancel?.();
      signal?.removeEventListener('abort', wake);
      resolve();
    };
    const cancels = notifiers.map((notifier) => notifier?.onNext(wake));
    signal?.addEventListener('abort', wake, { once: true });
  });
}

/** A notifier that fires once after a delay, to put a time limit on `firstNotified`. Cancel or dispose it after use. */
export class Timeout extends Notifier {
  /** Whether the delay has elapsed. */
  hasElapsed = false;
  readonly #schedule: () => () => void;
  #cancel: () => void;

  /** @param isExtended If it returns true when the delay is over, the delay starts again. */
  constructor(clock: Clock, delayMs: number, isExtended?: () => boolean) {
    super();
    this.#schedule = () =>
      clock.after(delayMs, () => {
        if (isExtended?.()) return this.restart();
        this.hasElapsed = true;
        this.notify();
      });
    this.#cancel = this.#schedule();
  }

  cancel(): void {
    this.#cancel();
  }

  [Symbol.dispose](): void {
    this.cancel();
  }

  /** Starts the delay over. Call it on progress, to time out only if an operation stalls. */
  restart(): void {
    this.#cancel();
    this.#cancel = this.#schedule();
  }
}

/** Waits until a condition holds or `signal` aborts. `changes` must be notified whenever the condition may change. */
export async function waitUntil(condition: () => boolean, changes: Notifier, signal: AbortSignal): Promise<void> {
  while (!signal.aborted && !condition()) await changes.wait(signal);
}

/** Aborts `end` as soon as a condition holds. `changes` must be notified whenever the condition may change. */
export async function abortWhen(condition: () => boolean, changes: Notifier, end: AbortController): Promise<void> {
  while (!end.signal.aborted && !condition()) await changes.wait(end.signal);
  end.abort();
}
