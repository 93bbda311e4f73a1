/** A long computation that yields wherever it may be paused. */
export type SlicedTask<T = void> = Generator<void, T>;

/** Runs a task without pausing. */
export function runAtOnce<T>(task: SlicedTask<T>): T {
  for (;;) {
    const { done, value } = task.next();
    if (done) return value;
  }
}

/** Runs a task, and awaits `pause` between its slices. */
export async function runInSlices<T>(task: SlicedTask<T>, pause: () => Promise<void>): Promise<T> {
  for (;;) {
    const { done, value } = task.next();
    if (done) return value;
    await pause();
  }
}
