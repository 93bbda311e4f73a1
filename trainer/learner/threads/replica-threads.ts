import { SHARE_ENV, Worker } from 'node:worker_threads';
import type { CheckpointHead } from '../../../peer/checkpoint/checkpoint.ts';
import type { StreamedHostComponents } from '../../../peer/learner/hosted-learner.ts';
import type { EvaluationScope } from '../../../peer/learner/learner.ts';
import type {
  LearnerHost,
  ReplicaScores,
  RoundInput,
  RoundOutput,
  SavedModel,
  SumState,
} from '../../../peer/learner/learner-host.ts';
import { transferablesOf } from '../../../peer/learner/learner-link.ts';
import { ThreadCalls } from '../../../peer/machine/thread-calls.ts';
import type { OwnShard } from '../../../peer/membership/shard-assignment.ts';
import type { Adoption, ArrivedFrame, Drift, ReplicaInfo } from '../../../peer/replica/replica-host.ts';
import type { EncodedSnapshot } from '../../../protocols/snapshot/recent-snapshots.ts';
import type { OriginKey } from '../../../src/sum/origin.ts';
import type { ReadableBytes } from '../../../src/support/spool.ts';
import { type BackendName, computesInThreads } from '../../compute/compute.ts';
import type { ReplicaCall, ReplicaStart, ReplicaThreadInit } from './replica-worker.ts';

/** Options for one replica. Its shard must be assigned before `start` is called. */
export interface HostedInit {
  readonly origin: OriginKey;
  readonly shard: OwnShard;
}

/** Called with a warning that concerns all replicas of a thread. */
type OnWarning = (warning: { readonly code: string; readonly message: string }) => void;

/** Workers that were started early, so that they load their modules before the manifest is known. */
const prepared: Worker[] = [];

/** Starts a worker thread ahead of time for the first replicas of this process. */
export function prepareReplicaThread(): void {
  prepared.push(newWorker());
}

function newWorker(): Worker {
  return new Worker(new URL('./start-thread.js', import.meta.url), {
    // The GPU is assigned after a prepared thread starts, and the backend probe must inherit that assignment.
    env: SHARE_ENV,
    // A worker would inherit --input-type, which Node rejects for a module loaded from a file.
    ...(process.execArgv.some((flag) => flag.startsWith('--input-type')) && { execArgv: [] }),
  });
}

/**
 * The pool of worker threads that hosts a process's replicas. TensorFlow.js blocks its thread, so it cannot run on the
 * network thread.
 */
export class ReplicaThreads {
  readonly #threads: readonly ReplicaThread[];
  #hosted = 0;

  /** @param count Maximum number of threads. A GPU or a multithreaded native backend uses only one. */
  constructor(init: ReplicaThreadInit, count = 1, onWarning: OnWarning = () => {}) {
    this.#threads = Array.from({ length: count }, () => new ReplicaThread(init, onWarning));
  }

  /** Adds a replica, which shares the data set and backend of its thread. Threads start on first use. */
  host(init: HostedInit): LearnerHost {
    const replica = this.#hosted++;
    return new ThreadReplica(replica, () => this.#threadOf(replica), init);
  }

  /** Like `host`, for a learner of the default exchange, whose replica stays on the network thread. */
  hostLearner(shard: OwnShard): Pick<StreamedHostComponents, 'prepare' | 'send'> {
    const replica = this.#hosted++;
    let placed: Promise<ReplicaThread> | undefined;
    const thread = () => (placed ??= this.#threadOf(replica));
    return {
      prepare: async () => void (await (await thread()).prepare()),
      send: async (call) =>
        (await thread()).call(
          'learner',
          { replica, argument: { ...call, shard: shard.number } },
          transferablesOf(call.method, call.argument),
        ),
    };
  }

  /** Starts loading the data set and backend in the first thread. Errors surface when the first replica starts. */
  load(): void {
    this.#threads[0]!.prepare().catch(() => {});
  }

  /** Terminates all threads and rejects their pending calls. */
  async stop(): Promise<void> {
    await Promise.all(this.#threads.map((thread) => thread.stop()));
  }

  /** Returns a replica's thread. Other threads wait until the first has loaded and selected the backend. */
  async #threadOf(replica: number): Promise<ReplicaThread> {
    const thread = this.#threads[replica % this.#threads.length]!;
    const first = this.#threads[0]!;
    if (thread === first) return first;
    const backend = await first.prepare();
    if (!computesInThreads(backend)) return first;
    thread.useBackend(backend);
    return thread;
  }
}

class ReplicaThread {
  readonly #onWarning: OnWarning;
  #init: ReplicaThreadInit;
  #worker: Worker | null = null;
  #calls: ThreadCalls | null = null;
  #hasEnded = false;

  constructor(init: ReplicaThreadInit, onWarning: OnWarning) {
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
    if (this.#hasEnded) return Promise.reject(new Error('the replica thread has stopped'));
    if (this.#calls === null) {
      this.#worker = prepared.pop() ?? newWorker();
      this.#calls = new ThreadCalls(this.#worker, this.#onWarning);
      void this.#calls.call('begin', this.#init).catch(() => {});
    }
    return this.#calls.call(method, argument, transferred);
  }

  async stop(): Promise<void> {
    this.#hasEnded = true;
    await this.#worker?.terminate();
  }
}

/** A proxy that forwards `LearnerHost` calls to a worker thread. */
class ThreadReplica implements LearnerHost {
  readonly #replica: number;
  readonly #placed: () => Promise<ReplicaThread>;
  readonly #init: HostedInit;
  #thread: ReplicaThread | null = null;
  #hasEnded = false;

  constructor(replica: number, placed: () => Promise<ReplicaThread>, init: HostedInit) {
    this.#replica = replica;
    this.#placed = placed;
    this.#init = init;
  }

  async prepare(): Promise<void> {
    const thread = await this.#placed();
    await thread.prepare();
  }

  async start(file: ReadableBytes | null): Promise<ReplicaInfo> {
    this.#thread = await this.#placed();
    const { origin, shard } = this.#init;
    const checkpoint = file?.subarray(0, file.length) ?? null;
    return this.#call('start', { origin, shard: shard.number, checkpoint } satisfies ReplicaStart);
  }

  round(input: RoundInput): Promise<RoundOutput> {
    return this.#call('round', input);
  }

  absorb(arrived: readonly ArrivedFrame[]): Promise<readonly Drift[]> {
    return this.#call('absorb', arrived);
  }

  evaluate(scope: EvaluationScope, swarmSamples: number): Promise<ReplicaScores> {
    return this.#call('evaluate', { scope, swarmSamples });
  }

  sumState(): Promise<SumState> {
    return this.#call('sumState');
  }

  saveModel(): Promise<SavedModel> {
    return this.#call('saveModel');
  }

  rollBack(): Promise<void> {
    return this.#call('rollBack');
  }

  snapshot(): Promise<EncodedSnapshot> {
    return this.#call('snapshot');
  }

  adopt(adoption: Adoption): Promise<readonly Drift[]> {
    return this.#call('adopt', adoption);
  }

  checkpoint(head: CheckpointHead): Promise<Uint8Array> {
    return this.#call('checkpoint', head);
  }

  /** Rejects further calls. The replica's memory is freed when its thread exits, after the process's last peer. */
  async stop(): Promise<void> {
    this.#hasEnded = true;
  }

  #call<T>(method: string, argument?: unknown): Promise<T> {
    const state = this.#hasEnded ? 'stopped' : 'not been started';
    if (this.#hasEnded || this.#thread === null) return Promise.reject(new Error(`the replica has ${state}`));
    return this.#thread.call(method, { replica: this.#replica, argument } satisfies ReplicaCall<unknown>);
  }
}
