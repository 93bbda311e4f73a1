/** Runs asynchronous tasks one at a time, in the order in which they were requested. */
export class Mutex {
  #last: Promise<unknown> = Promise.resolve();

  run<T>(task: () => T | Promise<T>): Promise<T> {
    const result = this.#last.then(task);
    this.#last = result.catch(() => {});
    return result;
  }

  /** Resolves to a function that releases the mutex. */
  acquire(): Promise<() => void> {
    return new Promise((acquired) => void this.run(() => new Promise<void>(acquired)));
  }
}
