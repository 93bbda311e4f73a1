import { stat } from 'node:fs/promises';
import { configError } from '../../src/support/errors.ts';
import type { LoopSummary, Responses } from '../process/messages.ts';
import { type EvaluateOptions, evaluateShared, type PooledScores, type ScoreFunction } from './evaluation.ts';
import { finishLoop } from './finish-loop.ts';
import { LoopData } from './loop-data.ts';
import { LoopGradients } from './loop-gradients.ts';
import { LoopProgress } from './loop-progress.ts';
import { LoopSyncs } from './loop-syncs.ts';
import { Membership } from './membership.ts';
import { saveWeights } from './model-file.ts';
import { appendResult } from './result-log.ts';
import type { Share } from './split.ts';
import type { SwarmParts } from './swarm-parts.ts';
import { hasUncountedSteps } from './uncounted-steps.ts';
import { sampleOf } from './weight-sample.ts';

export interface FinishOptions {
  /** Seconds to wait for the other peers. After that, this peer leaves with its own weights. The default is no limit. */
  readonly timeout?: number | undefined;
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
  readonly #membership: Membership;
  readonly #progress: LoopProgress;
  readonly #data: LoopData;
  readonly #gradients: LoopGradients;
  readonly #syncs: LoopSyncs;
  #finished: Promise<LoopSummary> | null = null;

  constructor(parts: SwarmParts, joined: Responses['join']) {
    this.shard = joined.shard;
    this.peers = joined.peers;
    this.addresses = joined.addresses;
    const gradients = new LoopGradients(() => parts.model.named(parts.weightNames));
    const progress = new LoopProgress(parts.maxSteps, joined);
    const membership = new Membership(parts, joined, progress, () => gradients.hook(undefined));
    const data = new LoopData(parts, membership, progress, joined);
    this.#parts = parts;
    this.#gradients = gradients;
    this.#progress = progress;
    this.#membership = membership;
    this.#data = data;
    this.#syncs = new LoopSyncs({ parts, membership, progress, data, gradients }, joined.next);
    void this.#warnOfUncountedSteps();
  }

  /** The number of optimizer steps so far. A peer that joins late or restarts begins at the swarm's count. */
  get steps(): number {
    this.#data.isUnawareOfResuming = false;
    return this.#progress.steps;
  }

  /** With `maxSteps`, the steps per peer that the swarm has taken, for the learning rate to follow. Otherwise `steps`. */
  get progress(): number {
    this.#data.isUnawareOfResuming = false;
    return this.#progress.estimate;
  }

  /** Whether the swarm has taken its `maxSteps`, or any peer has called `stop`. End the loop and call `finish` once it is true. */
  get done(): boolean {
    this.#data.isUnawareOfResuming = false;
    return this.#progress.isDone;
  }

  /** True on the one peer that should save to a shared folder: shard 0, or after `finish` the lowest that finished. */
  get isMain(): boolean {
    return this.#membership.result?.isMain ?? this.shard === 0;
  }

  /**
   * Returns this peer's share of data that all peers have. Each iteration over it is an epoch. An array is reshuffled
   * for each, and a stream keeps its order. It resumes where the peer was, and includes a part of any lost peer's share.
   *
   * @param seed The seed of the shuffle, which must be the same on all peers.
   * @throws MurmurError with the code STATE_UNUSABLE if the run in `state` has split other data
   */
  split<T>(data: ArrayLike<T>, seed?: number): Share<T>;
  split<T>(data: Iterable<T>): Iterable<T>;
  split<T>(data: AsyncIterable<T>): AsyncIterable<T>;
  split<T>(data: ArrayLike<T> | Iterable<T> | AsyncIterable<T>, seed = 0): Iterable<T> | AsyncIterable<T> {
    return this.#data.split(data, seed);
  }

  /**
   * Corrects gradients in place for the differences between the sites' data. Call it before each step, unless the swarm
   * knows your `tf.Optimizer`.
   *
   * @param gradients The gradients by the names of their `tensors`.
   * @throws MurmurError with the code CONFIG_INVALID
   */
  correct(gradients: Readonly<Record<string, Float32Array>>): void {
    this.#membership.open();
    this.#gradients.correct(gradients);
  }

  /**
   * Call this after each optimizer step. Every few steps it syncs, which overwrites the weights.
   *
   * @param options With `tensors`, pass the `learningRate` if it rises abruptly, or the steps may be discarded as bad ones.
   * @throws MurmurError with the code CONFIG_INVALID, STATE_UNUSABLE, TRAINING_DIVERGED or PEER_FAILED
   */
  async step(options?: { readonly learningRate?: number }): Promise<void> {
    const { client, isSimulated, model, weightNames } = this.#membership.open();
    if (isSimulated) {
      await this.#membership.leavingOnError(async () => {
        // The simulator may be timing this step, and a read waits for the device.
        model.refresh();
        await sampleOf(model.named(weightNames));
        await client.request({ op: 'step', steps: 1 });
      });
    }
    this.#data.account.afterStep();
    if (this.#data.isUnawareOfResuming) await this.#membership.leavingOnError(async () => this.#data.requirePosition());
    this.#progress.afterStep();
    await this.#syncs.afterStep(options?.learningRate);
  }

  /** Ends the run for all peers: `done` becomes true here at once, and on the others at their next sync. */
  async stop(): Promise<void> {
    const { client } = this.#membership.open();
    this.#progress.isDone = true;
    await this.#membership.leavingOnError(() => client.request({ op: 'stop' }));
  }

  /**
   * Records scores for the events, the metrics and the report. Values that are not finite are skipped.
   * After `finish`, they count as those of this peer's final model.
   */
  async log(values: Readonly<Record<string, number>>): Promise<void> {
    const finite = Object.fromEntries(Object.entries(values).filter(([, value]) => Number.isFinite(value)));
    const { result } = this.#membership;
    if (result !== null) return appendResult(result.results, finite, null);
    const { client } = this.#membership.open();
    const steps = this.#progress.unsyncedSteps;
    await this.#membership.leavingOnError(() => client.request({ op: 'log', steps, values: finite }));
  }

  /**
   * Runs a function on the same shared weights on all peers, and returns the weighted means of its scores. This peer's
   * weights are restored afterward, even if the function throws.
   */
  async evaluate(score: ScoreFunction, options: EvaluateOptions = {}): Promise<PooledScores> {
    const { weight = 1, timeout = 0 } = options;
    if (!(weight >= 0 && weight <= Number.MAX_SAFE_INTEGER))
      throw configError('weight', `is ${weight}`, 'pass the number of samples');
    if (!(timeout >= 0))
      throw configError('timeout', `must not be negative, got ${timeout}`, 'pass a number of seconds');
    const parts = this.#membership.open();
    const { failure, progress, ...pooled } = await this.#membership.syncing(() => {
      parts.model.refresh();
      const { unsyncedSteps, estimate } = this.#progress;
      return evaluateShared(parts, score, { ...options, steps: unsyncedSteps, progress: estimate });
    });
    this.#progress.afterEvaluation(progress);
    if (failure !== null) throw failure.error;
    return pooled;
  }

  /** Returns callbacks for `model.fit` that call `step` after each batch and `log` after each epoch. */
  callback(): FitCallback {
    const onBatchEnd = async () => {
      await this.step();
      if (this.#progress.isDone) this.#parts.stopFitting();
    };
    return { onBatchEnd, onEpochEnd: (_epoch, logs) => this.log(logs ?? {}) };
  }

  /**
   * Waits until all peers have finished, and overwrites the weights with the final ones, which are equal on all.
   *
   * @throws MurmurError with the code SWARM_INCOMPLETE, after which the weights can still be saved
   */
  finish({ timeout }: FinishOptions = {}): Promise<LoopSummary> {
    if (timeout !== undefined && !(timeout >= 0)) {
      return Promise.reject(configError('timeout', `must not be negative, got ${timeout}`, 'pass a number of seconds'));
    }
    this.#finished ??= this.#membership.syncing(() =>
      finishLoop(this.#membership, this.#progress, this.#data, timeout),
    );
    return this.#finished;
  }

  /**
   * Writes the weights to a `.mur` file without loss, for `loadWeights`. After `finish`, a compressed replica gives a small file.
   *
   * @throws MurmurError with the code CONFIG_INVALID
   */
  async save(path: string): Promise<void> {
    const { allTensors, compresses, warn } = this.#parts;
    const { summary, grids = {}, results = null } = this.#membership.result ?? {};
    await saveWeights(path, allTensors(), { fingerprint: summary?.fingerprint ?? '', grids });
    appendResult(results, {}, (await stat(path)).size);
    if (compresses && summary === undefined)
      warn(`${path} holds the weights that are being trained; save after finish to get the compressed replica`);
  }

  /**
   * Leaves the swarm without waiting for the others, which keep training. The weights stay as they are.
   *
   * @throws MurmurError with the code SAVE_FAILED if the last checkpoint cannot be written
   */
  leave(): Promise<void> {
    return this.#membership.saveAndLeave('the script called leave');
  }

  async #warnOfUncountedSteps(): Promise<void> {
    const { model, overwrites, warn } = this.#parts;
    const first = this.#progress.steps;
    const isOver = () => this.#progress.steps > first || this.#finished !== null || this.#membership.hasLeft;
    // Reading fails if the loop has disposed of a variable. Its next step or finish reports that.
    if (!(await hasUncountedSteps(model.trainable, overwrites.synced, isOver).catch(() => false))) return;
    const problem =
      'the weights are changing, but no step is being counted, so this peer does not sync with the others';
    warn(`${problem}; call swarm.step() after each update of the weights`);
  }
}
