import { channel } from 'node:diagnostics_channel';

/** The state of a piece of work that may take long. */
export interface Progress {
  /** What is being done, such as `reading the table`. */
  readonly activity: string;
  /** What is counted, in the singular, such as `row` or `byte`. */
  readonly unit: string;
  readonly total?: number | undefined;
  readonly done: number;
  readonly hasEnded: boolean;
}

export interface ProgressCounter extends Disposable {
  advance(count?: number): void;
}

const reports = channel('murmuration:progress');

/**
 * Starts to count work, until the counter is disposed of. Nothing is shown unless a command listens. Advance it at least
 * once per second, and once per batch rather than per value.
 */
export function countProgress(activity: string, unit: string, total?: number): ProgressCounter {
  const progress = { activity, unit, total, done: 0, hasEnded: false };
  reports.publish(progress);
  return {
    advance(count = 1) {
      progress.done += count;
      reports.publish(progress);
    },
    [Symbol.dispose]() {
      progress.hasEnded = true;
      reports.publish(progress);
    },
  };
}

/** Calls `listener` whenever work in this thread starts, advances or ends. Each piece of work keeps its object. */
export function onProgress(listener: (progress: Progress) => void): Disposable {
  const take = (message: unknown) => listener(message as Progress);
  reports.subscribe(take);
  return { [Symbol.dispose]: () => reports.unsubscribe(take) };
}

/** Counts the work of another thread in this one, given copies of its reports. Work inside other work is left out. */
export class RelayedProgress {
  #current: { readonly activity: string; readonly counter: ProgressCounter; done: number } | null = null;

  take({ activity, unit, total, done, hasEnded }: Progress): void {
    if (!hasEnded) this.#current ??= { activity, counter: countProgress(activity, unit, total), done: 0 };
    const current = this.#current;
    if (current?.activity !== activity) return;
    current.counter.advance(done - current.done);
    current.done = done;
    if (!hasEnded) return;
    current.counter[Symbol.dispose]();
    this.#current = null;
  }
}
