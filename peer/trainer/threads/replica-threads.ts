import { SHARE_ENV, Worker } from 'node:worker_threads';
import type { MadeSnapshot } from '../../../protocols/snapshot/recent-snapshots.ts';
import { type BackendName, computesInThreads } from '../../../src/compute/compute.ts';
import type { OriginKey } from '../../../src/sum/origin.ts';
import type { OwnShard } from '../../membership/shard-assignment.ts';
import type {
  Adoption,
  ArrivedFrame,
  Drift,
  EvaluationScope,
  ReplicaHost,
  ReplicaInfo,
  ReplicaScores,
  RoundInput,
  RoundOutput,
  Shipped,
  SumState,
} from '../../replica/replica-host.ts';
import type { ReplicaCall, ReplicaStart, ReplicaThreadInit } from './replica-worker.ts';
import { ThreadCalls } from './thread-calls.ts';

/** Of one replica. Its shard is settled by its start. */
export interface HostedInit {
  readonly origin: OriginKey;
  readonly shard: OwnShard;
}

/** Threads that load before it is known what they are to do. */
const prepared: Worker[] = [];

/** Starts a thread ahead of time, for the first replicas of this process. */
export function prepareReplicaThread(): void {
  prepared.push(newWorker());
}

function newWorker(): Worker {
  // A prepared thread starts before the process has its GPU, and the backend probe inherits the thread's environment.
  return new Worker(new URL('./start-thread.js', import.meta.url), { env: SHARE_ENV });
}

/** The threads that the replicas of a process live in: TensorFlow.js blocks, and sockets must not wait for it. */
export class ReplicaThreads {
  readonly #threads: readonly ReplicaThread[];
  #hosted = 0;

  /** @param count the most threads, of which a GPU, or a library with threads of its own, takes one */
  constructor(init: ReplicaThreadInit, count = 1) {
    this.#threads = Array.from({ length: count }, () => new ReplicaThread(init));
  }

  /** One more replica, which shares data and compute with the others of its thread. A thread starts with the first that needs it. */
  host(init: HostedInit): ReplicaHost {
    const replica = this.#hosted++;
    return new ThreadReplica(replica, () => this.#threadOf(replica), init);
  }

  /** Has the first one begin with what all replicas share, while the peers meet. What goes wrong is told to the first that starts. */
  load(): void {
    this.#threads[0]!.prepare().catch(() => {});
  }

  /** Whatever waits for an answer is rejected. */
  async stop(): Promise<void> {
    await Promise.all(this.#threads.map((thread) => thread.stop()));
  }

  /** The others wait until the first has loaded: it trains sooner so, and knows the backend. */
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
  #init: ReplicaThreadInit;
  #worker: Worker | null = null;
  #calls: ThreadCalls | null = null;
  #hasEnded = false;

  constructor(init: ReplicaThreadInit) {
    this.#init = init;
  }

  /** Spares a thread that has not started the trials that the first one has run. */
  useBackend(backend: BackendName): void {
    this.#init = { ...this.#init, manifest: { ...this.#init.manifest, backend } };
  }

  prepare(): Promise<BackendName> {
    return this.call('prepare', null);
  }

  call<T>(method: string, argument: unknown): Promise<T> {
    if (this.#hasEnded) return Promise.reject(new Error('the replica thread has ended'));
    if (this.#calls === null) {
      this.#worker = prepared.pop() ?? newWorker();
      this.#calls = new ThreadCalls(this.#worker);
      void this.#calls.call('begin', this.#init).catch(() => {});
    }
    return this.#calls.call(method, argument);
  }

  async stop(): Promise<void> {
    this.#hasEnded = true;
    await this.#worker?.terminate();
  }
}

/** The replica side of a real peer. */
class ThreadReplica implements ReplicaHost {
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

  async start(checkpoint: Uint8Array | null): Promise<ReplicaInfo> {
    this.#thread = await this.#placed();
    const { origin, shard } = this.#init;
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

  ship(): Promise<Shipped> {
    return this.#call('ship');
  }

  rollBack(): Promise<void> {
    return this.#call('rollBack');
  }

  snapshot(): Promise<MadeSnapshot> {
    return this.#call('snapshot');
  }

  adopt(adoption: Adoption): Promise<readonly Drift[]> {
    return this.#call('adopt', adoption);
  }

  checkpoint(): Promise<Uint8Array> {
    return this.#call('checkpoint');
  }

  /** Its memory goes with the thread, which ends with the last peer of its process. */
  async stop(): Promise<void> {
    this.#hasEnded = true;
  }

  #call<T>(method: string, argument?: unknown): Promise<T> {
    const state = this.#hasEnded ? 'ended' : 'not been started';
    if (this.#hasEnded || this.#thread === null) return Promise.reject(new Error(`the replica has ${state}`));
    return this.#thread.call(method, { replica: this.#replica, argument } satisfies ReplicaCall<unknown>);
  }
}
