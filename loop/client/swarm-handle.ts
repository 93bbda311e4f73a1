import { stat } from 'node:fs/promises';
import { stateError } from '../../peer/checkpoint/checkpoint-store.ts';
import { configError, MurmurError } from '../../src/support/errors.ts';
import type { LoopSummary, Responses } from '../process/messages.ts';
import type { SwarmProgress } from '../sidecar/loop-schedule.ts';
import type { SyncPlan } from '../sidecar/syncing/loop-sync.ts';
import type { BufferFile } from './buffer-file.ts';
import { type EvaluateOptions, evaluateShared, type PooledScores, type ScoreFunction } from './evaluation.ts';
import { failProcess, register, unregister } from './live-swarms.ts';
import { LoopGradients } from './loop-gradients.ts';
import { describeTensor, type LoopModel } from './loop-model.ts';
import type { LoopTensor } from './loop-tensors.ts';
import type { ClientProbe } from './loss-probe.ts';
import { saveWeights } from './model-file.ts';
import type { OptimizerLike } from './optimizer-state.ts';
import type { OverwriteCheck } from './overwrite-check.ts';
import { type Passes, SplitData } from './passes.ts';
import { appendResult } from './result-log.ts';
import type { SidecarLink } from './sidecar-client.ts';
import { type Share, splitArray, splitAsyncStream, splitStream } from './split.ts';
import type { TensorTransfer } from './tensor-transfer.ts';
import { hasUncountedSteps } from './uncounted-steps.ts';
import { sampleOf } from './weight-sample.ts';

interface SwarmParts {
  readonly client: SidecarLink;
  readonly transfer: TensorTransfer;
  readonly overwrites: OverwriteCheck;
  readonly model: LoopModel;
  readonly buffers: BufferFile | null;
  /** Lists the current tensors, including any buffers that the peers do not share. */
  readonly allTensors: () => readonly LoopTensor[];
  /** The trainable tensors, in the order of the transfers. */
  readonly weightNames: readonly string[];
  readonly tfOptimizer: () => OptimizerLike | undefined;
  readonly optimizer: () => 'linear' | 'adaptive';
  /** Returns NaN if the optimizer is out of reach. */
  readonly learningRate: () => number;
  readonly maxSteps: number;
  /** Whether the loop has passed a `step`, and so chooses its first epoch itself. */
  readonly hasOwnCheckpoint: boolean;
  readonly keepsBest: boolean;
  readonly compresses: boolean;
  /** Ends `model.fit` after the current batch. */
  readonly stopFitting: () => void;
  /** See `resourcesOf`. */
  readonly resources: readonly unknown[];
  readonly warn: (message: string) => void;
  /** Null if peers trust each other. */
  readonly probe: ClientProbe | null;
  /** Whether steps take virtual time. */
  readonly isSimulated: boolean;
}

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
  /** The codes of the warnings that the sidecar leaves to its client. */
  readonly #warnings = new Set<string>();
  #steps: number;
  #unsyncedSteps = 0;
  #learningRate = 0;
  #next: SyncPlan;
  #progress = 0;
  /** The swarm's progress at the last sync. Null without `maxSteps`. */
  #synced: SwarmProgress | null;
  #isDone: boolean;
  #isMain: boolean;
  #isSyncing = false;
  readonly #data: SplitData;
  /** The latest split of each data set. */
  readonly #splits = new WeakMap<object, { readonly passes: Passes; readonly seed: number }>();
  readonly #gradients: LoopGradients;
  readonly #folder: string;
  /** Whether the loop has resumed, and has so far neither taken a step nor asked how far the run has come. */
  #isUnawareOfResuming: boolean;
  #sharesData = false;
  #hasReportedSharing = false;
  #finished: Promise<LoopSummary> | null = null;
  #result: Responses['finish'] | null = null;
  #closed: Promise<void> | null = null;
  #departure: string | null = null;

  constructor(
    parts: SwarmParts,
    { shard, peers, deal, addresses, step, next, done, progress, state }: Responses['join'],
  ) {
    this.shard = shard;
    this.peers = peers;
    this.addresses = addresses;
    this.#data = new SplitData(deal, progress !== null || parts.hasOwnCheckpoint);
    this.#parts = parts;
    this.#gradients = new LoopGradients(() => parts.model.named(parts.weightNames));
    this.#folder = state?.folder ?? '';
    this.#isUnawareOfResuming = Boolean(state?.isRestored) && step > 0 && !this.#data.skipsEpochs;
    this.#steps = step;
    this.#next = next;
    this.#isDone = done;
    this.#synced = progress;
    this.#isMain = shard === 0;
    this.#advance();
    register(this, {
      resources: parts.resources,
      leaveBecause: (reason) => this.#leaveBecause(reason),
      saveAndLeave: state === null || parts.isSimulated ? null : (reason) => this.#saveAndLeave(reason),
    });
    void this.#warnOfUncountedSteps();
  }

  /** The number of optimizer steps so far. A peer that joins late or restarts begins at the swarm's count. */
  get steps(): number {
    this.#isUnawareOfResuming = false;
    return this.#steps;
  }

  /** With `maxSteps`, the steps per peer that the swarm has taken, for the learning rate to follow. Otherwise `steps`. */
  get progress(): number {
    this.#isUnawareOfResuming = false;
    return this.#progress;
  }

  /** Whether the swarm has taken its `maxSteps`, or any peer has called `stop`. End the loop and call `finish` once it is true. */
  get done(): boolean {
    this.#isUnawareOfResuming = false;
    return this.#isDone;
  }

  /** True on the one peer that should save to a shared folder: shard 0, or after `finish` the lowest that finished. */
  get isMain(): boolean {
    return this.#isMain;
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
    this.#sharesData = true;
    if ('length' in data && (data.length === 0 || 0 in data)) {
      if (!this.#splits.has(data)) this.#requireSameData(data);
      return splitArray(data, this.#passesOver(data, data.length, seed), seed);
    }
    if (Symbol.iterator in data) return splitStream(data, this.#passesOver(data, 0, seed));
    if (Symbol.asyncIterator in data) return splitAsyncStream(data, this.#passesOver(data, 0, seed));
    throw configError(
      'data',
      'is neither an array nor an iterable',
      'select the samples with swarm.shard and swarm.peers',
    );
  }

  /**
   * Corrects gradients in place for the differences between the sites' data. Call it before each step, unless the swarm
   * knows your `tf.Optimizer`.
   *
   * @param gradients The gradients by the names of their `tensors`.
   * @throws MurmurError with the code CONFIG_INVALID
   */
  correct(gradients: Readonly<Record<string, Float32Array>>): void {
    this.#open();
    this.#gradients.correct(gradients);
  }

  /**
   * Call this after each optimizer step. Every few steps it syncs, which overwrites the weights.
   *
   * @param options With `tensors`, pass the `learningRate` if it rises abruptly, or the steps may be discarded as bad ones.
   * @throws MurmurError with the code CONFIG_INVALID, STATE_UNUSABLE, TRAINING_DIVERGED or PEER_FAILED
   */
  async step(options?: { readonly learningRate?: number }): Promise<void> {
    const { transfer, overwrites, client, isSimulated, model, weightNames } = this.#open();
    if (isSimulated) {
      await this.#leavingOnError(async () => {
        // The simulator may be timing this step, and a read waits for the device.
        model.refresh();
        await sampleOf(model.named(weightNames));
        await client.request({ op: 'step', steps: 1 });
      });
    }
    this.#data.afterStep();
    if (this.#isUnawareOfResuming) await this.#leavingOnError(async () => this.#requirePosition());
    this.#steps++;
    const steps = ++this.#unsyncedSteps;
    this.#advance();
    const isDue = steps >= this.#next.steps;
    const collects = this.#next.partition !== null && steps % this.#next.collectSteps === 0;
    if (steps > 1 && !isDue && !collects) return;
    await this.#syncing(async () => {
      const weights = await this.#checkedWeights();
      if (isDue) await this.#reportRate(options?.learningRate ?? this.#parts.learningRate());
      if (isDue) await overwrites.around(weights, () => this.#sync(weights));
      else if (collects) await transfer.collect(weights);
      if (this.#parts.buffers?.isDue) await this.#saveBuffers();
    });
  }

  /** Ends the run for all peers: `done` becomes true here at once, and on the others at their next sync. */
  async stop(): Promise<void> {
    const { client } = this.#open();
    this.#isDone = true;
    await this.#leavingOnError(() => client.request({ op: 'stop' }));
  }

  /**
   * Records scores for the events, the metrics and the report. Values that are not finite are skipped.
   * After `finish`, they count as those of this peer's final model.
   */
  async log(values: Readonly<Record<string, number>>): Promise<void> {
    const finite = Object.fromEntries(Object.entries(values).filter(([, value]) => Number.isFinite(value)));
    if (this.#result !== null) return appendResult(this.#result.results, finite, null);
    const { client } = this.#open();
    await this.#leavingOnError(() => client.request({ op: 'log', steps: this.#unsyncedSteps, values: finite }));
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
    const parts = this.#open();
    const { failure, progress, ...pooled } = await this.#syncing(() => {
      parts.model.refresh();
      return evaluateShared(parts, score, { ...options, steps: this.#unsyncedSteps, progress: this.#progress });
    });
    if (this.#synced !== null) this.#progress = Math.max(this.#progress, progress);
    this.#advance();
    if (failure !== null) throw failure.error;
    return pooled;
  }

  /** Returns callbacks for `model.fit` that call `step` after each batch and `log` after each epoch. */
  callback(): FitCallback {
    const onBatchEnd = async () => {
      await this.step();
      if (this.#isDone) this.#parts.stopFitting();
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
    this.#finished ??= this.#syncing(async () => {
      const { client, transfer, model } = this.#open();
      const weights = await this.#checkedWeights();
      const tensors = await Promise.all(model.untrained.map(describeTensor));
      const offer = await client.request({
        op: 'end',
        steps: this.#unsyncedSteps,
        data: this.#data.report(),
        hasFixedShare: this.#data.hasFixedShare,
        tensors,
        changed: await model.changed(),
      });
      await transfer.upload('weights', weights);
      await transfer.download('best', model.named(offer.best));
      await transfer.upload('buffers', model.named(offer.buffers));
      const result = await client.request({
        op: 'finish',
        timeout: Number.isFinite(timeout) ? timeout! : null,
        sharesData: this.#sharesData,
      });
      if (result.hasShared) await transfer.download('shared', weights);
      await transfer.download('buffers', model.named(result.buffers));
      const unsaved = await this.#saveBuffers();
      this.#isMain = result.isMain;
      this.#result = result;
      await this.#leaveBecause('the run has finished');
      // An error would keep the script from saving its model.
      const failure = client.saveFailure ?? unsaved;
      if (failure && !this.#parts.isSimulated) failProcess(failure);
      if (result.incomplete !== null) throw new MurmurError(result.incomplete.failure, result.incomplete.message);
      return { ...result.summary, warnings: [...this.#warnings, ...result.summary.warnings] };
    });
    return this.#finished;
  }

  /**
   * Writes the weights to a `.mur` file without loss, for `loadWeights`. After `finish`, a compressed replica gives a small file.
   *
   * @throws MurmurError with the code CONFIG_INVALID
   */
  async save(path: string): Promise<void> {
    const { allTensors, compresses, warn } = this.#parts;
    const { summary, grids = {}, results = null } = this.#result ?? {};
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
    return this.#saveAndLeave('the script called leave');
  }

  /** A loop that splits the same data in each epoch goes on with the next epoch of its earlier share. */
  #passesOver(data: object, size: number, seed: number): Passes {
    const earlier = this.#splits.get(data);
    const continues = earlier?.seed === seed && earlier.passes.size === size && earlier.passes.hasTrained;
    const passes = continues ? earlier.passes : this.#data.add(size);
    this.#splits.set(data, { passes, seed });
    return passes;
  }

  #requireSameData(items: ArrayLike<unknown>): void {
    const difference = this.#parts.buffers?.data.add(items, !this.#parts.hasOwnCheckpoint);
    if (!difference) return;
    void this.#leaveBecause('its data has changed');
    const hint = `restore that data, and seed any shuffle of it; use an empty state folder for a new run, or pass step: ${this.#steps} to continue this one on the new data`;
    throw stateError(this.#folder, `holds a run on other data (${difference})`, hint);
  }

  #requirePosition(): void {
    this.#isUnawareOfResuming = false;
    const { repetition } = this.#data;
    if (repetition === null) return;
    const hint =
      'compute where to go on from swarm.steps; in a new run, split once and step while you iterate over the share';
    throw stateError(
      this.#folder,
      `holds step ${this.#steps}, but the loop would repeat its data: ${repetition}`,
      hint,
    );
  }

  async #saveAndLeave(reason: string): Promise<void> {
    const unsaved = this.#closed === null && !this.#isSyncing ? await this.#saveBuffers() : null;
    await this.#leaveBecause(reason);
    const failure = this.#parts.client.saveFailure ?? unsaved;
    if (failure && this.#result === null) throw failure;
  }

  #leaveBecause(reason: string): Promise<void> {
    this.#departure ??= reason;
    this.#gradients.hook(undefined);
    this.#closed ??= this.#parts.client.close(reason).finally(() => {
      this.#parts.transfer.close();
      unregister(this);
    });
    return this.#closed;
  }

  /** Warns of a failure and returns it, because the next write may succeed, and the loop still has its model. */
  async #saveBuffers(): Promise<MurmurError | null> {
    const failure = (await this.#parts.buffers?.save()) ?? null;
    if (failure !== null) {
      this.#warnings.add('STATE_UNUSABLE');
      this.#parts.warn(failure.message);
    }
    return failure;
  }

  async #reportRate(learningRate: number): Promise<void> {
    if (!Number.isFinite(learningRate) || learningRate < 0 || learningRate === this.#learningRate) return;
    this.#learningRate = learningRate;
    await this.#parts.client.request({ op: 'rate', learningRate });
  }

  async #sync(weights: readonly LoopTensor[]): Promise<void> {
    const { client, transfer, optimizer, tfOptimizer, probe } = this.#parts;
    const { partition } = this.#next;
    if (this.#sharesData && !this.#hasReportedSharing) {
      this.#hasReportedSharing = true;
      await client.request({ op: 'observe', observation: 'shared-data' });
    }
    const commit = async () => {
      const synced = { steps: this.#unsyncedSteps, optimizer: optimizer(), gradient: [], data: this.#data.report() };
      const response = await client.request({ op: 'sync', ...synced });
      const { next, deal, done, progress, isUncorrected } = response;
      this.#next = next;
      this.#data.deal = deal;
      this.#isDone ||= done;
      this.#synced = progress;
      this.#unsyncedSteps = 0;
      this.#advance();
      if (isUncorrected) this.#warnOfUncorrectedGradients();
      return response;
    };
    // The loop may have compiled its model anew.
    this.#gradients.hook(tfOptimizer());
    if (partition !== null) return this.#gradients.follow(await transfer.stream(weights, partition, commit), transfer);
    await transfer.upload('weights', weights);
    const response = await commit();
    await transfer.download('weights', weights);
    await this.#gradients.follow(response, transfer);
    if (response.probes) await probe!.run(client, transfer, weights);
  }

  /** Between syncs, the swarm is assumed to keep its pace. */
  #advance(): void {
    const { maxSteps } = this.#parts;
    const estimate = this.#synced === null ? this.#steps : this.#synced.steps + this.#synced.pace * this.#unsyncedSteps;
    this.#progress = Math.min(maxSteps, Math.max(this.#progress, Math.floor(estimate)));
    this.#isDone ||= this.#progress === maxSteps;
  }

  #warnOfUncorrectedGradients(): void {
    if (this.#warnings.has('GRADIENTS_UNCORRECTED')) return;
    this.#warnings.add('GRADIENTS_UNCORRECTED');
    const hint =
      this.#parts.probe === null
        ? 'pass your tf.Optimizer as optimizer, or call swarm.correct(gradients) before each step'
        : 'mix the data, because untrusted peers have no control variates';
    this.#parts.warn(`the data of the peers differs, which slows training; ${hint}`);
  }

  async #warnOfUncountedSteps(): Promise<void> {
    const { model, overwrites, warn } = this.#parts;
    const first = this.#steps;
    const isOver = () => this.#steps > first || this.#finished !== null || this.#closed !== null;
    // Reading fails if the loop has disposed of a variable. Its next step or finish reports that.
    if (!(await hasUncountedSteps(model.trainable, overwrites.synced, isOver).catch(() => false))) return;
    const problem =
      'the weights are changing, but no step is being counted, so this peer does not sync with the others';
    warn(`${problem}; call swarm.step() after each update of the weights`);
  }

  #open(): SwarmParts {
    if (this.#closed === null) return this.#parts;
    throw configError(
      'swarm',
      `this peer has left the swarm because ${this.#departure}`,
      'call joinSwarm again to continue training',
    );
  }

  /** Returns the trainable tensors. Throws CONFIG_INVALID if the loop has done something that a sync cannot carry. */
  async #checkedWeights(): Promise<LoopTensor[]> {
    const { model, weightNames, overwrites } = this.#parts;
    model.refresh();
    await model.requireFrozen();
    const weights = model.named(weightNames);
    await overwrites.check(weights);
    return weights;
  }

  /** Runs a transfer of the weights. Two at once would share the transfer buffer, and mix up their chunks. */
  #syncing<T>(action: () => Promise<T>): Promise<T> {
    return this.#leavingOnError(async () => {
      if (this.#isSyncing) throw configError('swarm', 'the previous sync has not ended', 'await each call of step()');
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
      await this.#leaveBecause(`of an error (${error instanceof Error ? error.message : error})`);
      throw error;
    }
  }
}
