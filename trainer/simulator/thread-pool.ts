import { availableParallelism } from 'node:os';
import { startWorker, ThreadCalls } from '../../src/system/thread-calls.ts';
import type { TrainerSites } from './trainer-sites.ts';

/** Keeps the threads of one simulation for the next, because starting and warming up a thread takes longer than a small run. */
export class TrainerThreadPool {
  /** How many processors the next simulation may use. */
  processors = availableParallelism();
  /** Whether trainers may also run in the simulation's own thread. That selects the TensorFlow.js backend of this thread. */
  readonly includesOwnThread: boolean;
  readonly #idle: ThreadCalls[] = [];
  #ownSites: TrainerSites | null = null;

  constructor({ includesOwnThread = false } = {}) {
    this.includesOwnThread = includesOwnThread;
  }

  take(): ThreadCalls {
    return this.#idle.pop() ?? new ThreadCalls(startWorker(new URL('./start-thread.js', import.meta.url)));
  }

  /** Returns the resources of the trainers that run in this thread. */
  async ownSites(): Promise<TrainerSites> {
    // Imported lazily, because it loads the backends.
    this.#ownSites ??= new (await import('./trainer-sites.ts')).TrainerSites();
    return this.#ownSites;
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
