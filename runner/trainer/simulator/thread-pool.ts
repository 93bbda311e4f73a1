import { startWorker, ThreadCalls } from '../../../src/system/thread-calls.ts';

/** Keeps the threads of one simulation for the next, because starting and warming up a thread takes longer than a small run. */
export class TrainerThreadPool {
  readonly #idle: ThreadCalls[] = [];

  take(): ThreadCalls {
    return this.#idle.pop() ?? new ThreadCalls(startWorker(new URL('./start-thread.js', import.meta.url)));
  }

  /** Keeps a thread, unless it still works on a call of a crashed or interrupted peer. */
  async release(thread: ThreadCalls): Promise<void> {
    if (thread.isIdle) this.#idle.push(thread);
    else await thread.stop();
  }

  /** Must be called, because the threads keep the process alive. */
  async close(): Promise<void> {
    await Promise.all(this.#idle.splice(0).map((thread) => thread.stop()));
  }
}
