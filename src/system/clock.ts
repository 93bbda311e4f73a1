/** An injected time source: the system clock in a real peer, a virtual clock in a simulation. */
export interface Clock {
  /** Fractional milliseconds since the Unix epoch. Monotonic within a process. */
  nowMs(): number;
  /** Calls `action` once after `delayMs`. Returns a function that cancels the timer. */
  after(delayMs: number, action: () => void): () => void;
}

/** Resolves after `delayMs`, or as soon as `signal` aborts. Never rejects, so check the signal afterward. */
export function sleep(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    const done = () => {
      cancel();
      signal?.removeEventListener('abort', done);
      resolve();
    };
    const cancel = clock.after(delayMs, done);
    signal?.addEventListener('abort', done, { once: true });
  });
}
