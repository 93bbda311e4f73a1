import type { Clock } from '../system/clock.ts';

/** A long computation. It yields nothing wherever it may be paused, and a promise where it has to wait for one. */
export type SlicedTask<T = void> = Generator<Promise<unknown> | undefined, T>;

/** Runs a task that never waits, without pausing. */
export function runAtOnce<T>(task: SlicedTask<T>): T {
  for (;;) {
    const { done, value } = task.next();
    if (done) return value;
    if (value !== undefined) throw new Error('a task that waits cannot run at once');
  }
}

/** Runs a task, and awaits `pause` between its slices. */
export async function runInSlices<T>(task: SlicedTask<T>, pause: () => Promise<void> | undefined): Promise<T> {
  for (;;) {
    const { done, value } = task.next();
    if (done) return value;
    await (value ?? pause());
  }
}

/** Reports the time of each slice and each wait of a task, but not that of its pauses. */
export function* timed<T>(task: SlicedTask<T>, clock: Clock, report: (ms: number) => void): SlicedTask<T> {
  for (;;) {
    const startMs = clock.nowMs();
    const { done, value } = task.next();
    if (!done && value !== undefined) yield value;
    report(clock.nowMs() - startMs);
    if (done) return value;
    if (value === undefined) yield;
  }
}
