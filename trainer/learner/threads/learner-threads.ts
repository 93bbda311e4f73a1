import type { Worker } from 'node:worker_threads';
import type { HostedLearnerComponents } from '../../../peer/learner/hosted-learner.ts';
import { transferablesOf } from '../../../peer/learner/learner-calls.ts';
import type { OwnShard } from '../../../peer/membership/shard-assignment.ts';
import type { BackendName } from '../../../src/config/backends.ts';
import { type Progress, RelayedProgress } from '../../../src/support/progress.ts';
import type { Warning } from '../../../src/support/warnings.ts';
import { startWorker, ThreadCalls } from '../../../src/system/thread-calls.ts';
import { computesInThreads } from '../../compute/compute.ts';
import type { AddressedCall, LearnerThreadInit } from './learner-worker.ts';

/** Called with a warning that concerns all learners of a thread. */
type OnWarning = (warning: Warning) => void;

/** Workers that were started early, so that they load their modules before the manifest is known. */
const prepared: Worker[] = [];

/** Starts a worker thread ahead of time for the first learners of this process. */
export function prepareLearnerThread(): void {
  prepared.push(newWorker());
}

function newWorker(): Worker {
  return startWorker(new URL('./start-thread.js', import.meta.url));
}

/**
 * The pool of worker threads that hosts a process's learners. TensorFlow.js blocks its thread, so it cannot run on the
 * network thread.
 */
export class LearnerThreads {
  readonly #threads: readonly LearnerThread[];
  #hosted = 0;

  /** @param count Maximum number of threads. A GPU or a multithreaded native backend uses only one. */
  constructor(init: LearnerThreadInit, count = 1, onWarning: OnWarning = () => {}) {
    this.#threads = Array.from({ length: count }, () => new LearnerThread(init, onWarning));
  }

  /** Adds a learner, which shares the data set and backend of its thread. Threads start on first use. */
  add(shard: OwnShard): Pick<HostedLearnerComponents, 'prepare' | 'send'> {
    const learner = this.#hosted++;
    let placed: Promise<LearnerThread> | undefined;
    const thread = () => (placed ??= this.#threadOf(learner));
    return {
      prepare: async () => void (await (await thread()).prepare()),
      send: async (call) =>
        (await thread()).call(
          'learner',
          { ...call, learner, shard: shard.number } satisfies AddressedCall,
          transferablesOf(call.method, call.argument),
        ),
    };
  }

  /** Loads the data set and backend in the first thread. Errors surface when the first learner starts. */
  async load(): Promise<void> {
    await this.#threads[0]!.prepare().catch(() => {});
  }

  /** Terminates all threads and rejects their pending calls. */
  async stop(): Promise<void> {
    await Promise.all(this.#threads.map((thread) => thread.stop()));
  }

  /** Returns a learner's thread. Other threads wait until the first has loaded and selected the backend. */
  async #threadOf(learner: number): Promise<LearnerThread> {
    const thread = this.#threads[learner % this.#threads.length]!;
    const first = this.#threads[0]!;
    if (thread === first) return first;
    const backend = await first.prepare();
    if (!computesInThreads(backend)) return first;
    thread.useBackend(backend);
    return thread;
  }
}

class LearnerThread {
  readonly #onWarning: OnWarning;
  readonly #progress = new RelayedProgress();
  #init: LearnerThreadInit;
  #calls: ThreadCalls | null = null;
  #hasEnded = false;

  constructor(init: LearnerThreadInit, onWarning: OnWarning) {
    this.#onWarning = onWarning;
    this.#init = init;
  }

  /** Sets the backend before the thread starts, so that it skips the probes that the first thread has run. */
  useBackend(backend: BackendName): void {
    this.#init = { ...this.#init, manifest: { ...this.#init.manifest, backend } };
  }

  prepare(): Promise<BackendName> {
    return this.call('prepare', null);
  }

  call<T>(method: string, argument: unknown, transferred?: readonly ArrayBufferView[]): Promise<T> {
    if (this.#hasEnded) return Promise.reject(new Error('the learner thread has stopped'));
    if (this.#calls === null) {
      this.#calls = new ThreadCalls(prepared.pop() ?? newWorker(), (notice: Warning | Progress) =>
        'activity' in notice ? this.#progress.take(notice) : this.#onWarning(notice),
      );
      void this.#calls.call('begin', this.#init).catch(() => {});
    }
    return this.#calls.call(method, argument, transferred);
  }

  async stop(): Promise<void> {
    this.#hasEnded = true;
    await this.#calls?.stop();
  }
}
