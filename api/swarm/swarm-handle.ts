import type { SyncPlan } from '../../peer/sidecar/loop-sync.ts';
import type { LoopSummary, Responses } from '../../runner/sidecar/messages.ts';
import { MurmurError } from '../../src/support/errors.ts';
import type { LoopTensor } from './loop-tensors.ts';
import type { SidecarClient } from './sidecar-client.ts';
import type { TensorTransfer } from './tensor-transfer.ts';

interface SwarmParts {
  readonly client: SidecarClient;
  readonly transfer: TensorTransfer;
  readonly weights: readonly LoopTensor[];
  readonly buffers: readonly LoopTensor[];
}

/** The callbacks of `tf.LayersModel.fit` that `Swarm.callback` provides. */
export interface FitCallback {
  onBatchEnd(): Promise<void>;
  onEpochEnd(epoch: number, logs?: Readonly<Record<string, number>>): Promise<void>;
}

/** A training loop's membership in a swarm. `joinSwarm` returns it. */
export class Swarm {
  /** The data shard that this peer should train on, counted from 0. */
  readonly shard: number;
  /** The number of data shards. */
  readonly peers: number;
  /** The multiaddrs that other peers can pass as `join`. */
  readonly addresses: readonly string[];
  readonly #parts: SwarmParts;
  #steps: number;
  #unsyncedSteps = 0;
  #next: SyncPlan;
  #isSyncing = false;
  #finished: Promise<LoopSummary> | null = null;
  #closed: Promise<void> | null = null;

  constructor(parts: SwarmParts, { shard, peers, addresses, step, next }: Responses['join']) {
    this.shard = shard;
    this.peers = peers;
    this.addresses = addresses;
    this.#parts = parts;
    this.#steps = step;
    this.#next = next;
  }

  /** The number of optimizer steps so far. A peer that joins late or restarts begins at the swarm's count. */
  get steps(): number {
    return this.#steps;
  }

  /**
   * Call this after each optimizer step. Every few steps it syncs, which overwrites the weights.
   *
   * @throws MurmurError with the code TRAINING_DIVERGED or PEER_FAILED
   */
  async step(): Promise<void> {
    const { client, transfer, weights } = this.#open();
    this.#steps++;
    if (++this.#unsyncedSteps < this.#next.steps) return;
    await this.#syncing(async () => {
      const { waits } = this.#next;
      await (waits ? transfer.upload('weights', weights) : transfer.exchange(weights));
      this.#next = (await client.request({ op: 'sync', steps: this.#unsyncedSteps, waits })).next;
      this.#unsyncedSteps = 0;
      if (waits) await transfer.download('weights', weights);
    });
  }

  /** Records scores for the events, the metrics and the report. Values that are not finite are skipped. */
  async log(values: Readonly<Record<string, number>>): Promise<void> {
    const finite = Object.fromEntries(Object.entries(values).filter(([, value]) => Number.isFinite(value)));
    const { client } = this.#open();
    await this.#leavingOnError(() => client.request({ op: 'log', steps: this.#unsyncedSteps, values: finite }));
  }

  /** Returns callbacks for `model.fit` that call `step` after each batch and `log` after each epoch. */
  callback(): FitCallback {
    return { onBatchEnd: () => this.step(), onEpochEnd: (_epoch, logs) => this.log(logs ?? {}) };
  }

  /** Waits until all peers have finished, and overwrites the weights with the final ones, which are equal on all. */
  finish(): Promise<LoopSummary> {
    this.#finished ??= this.#syncing(async () => {
      const { client, transfer, weights, buffers } = this.#open();
      await transfer.upload('weights', weights);
      await transfer.upload('buffers', buffers);
      const summary = await client.request({ op: 'finish', steps: this.#unsyncedSteps });
      await transfer.download('shared', weights);
      await transfer.download('buffers', buffers);
      await this.leave();
      return summary;
    });
    return this.#finished;
  }

  /** Leaves the swarm without waiting for the others, which keep training. The weights stay as they are. */
  leave(): Promise<void> {
    this.#closed ??= this.#parts.client.close().finally(() => this.#parts.transfer.close());
    return this.#closed;
  }

  #open(): SwarmParts {
    if (this.#closed === null) return this.#parts;
    const hint = 'call joinSwarm again to continue training';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: 'swarm', problem: 'this peer has left the swarm', hint });
  }

  /** Runs a transfer of the weights. Two at once would share the transfer buffer, and mix up their chunks. */
  #syncing<T>(action: () => Promise<T>): Promise<T> {
    return this.#leavingOnError(async () => {
      if (this.#isSyncing) {
        const problem = 'the previous sync has not ended';
        throw new MurmurError({ code: 'CONFIG_INVALID', field: 'swarm', problem, hint: 'await each call of step()' });
      }
      this.#isSyncing = true;
      const result = await action();
      this.#isSyncing = false;
      return result;
    });
  }

  async #leavingOnError<T>(action: () => Promise<T>): Promise<T> {
    try {
      return await action();
    } catch (error) {
      await this.leave();
      throw error;
    }
  }
}
