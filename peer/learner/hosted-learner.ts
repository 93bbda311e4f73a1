import pLimit from 'p-limit';
import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import { inlinePool } from '../../src/kernels/job-pool.ts';
import { MethodStates } from '../../src/methods/method-states.ts';
import { requireRange } from '../../src/sum/fixed-point.ts';
import type { OriginKey, PeerName } from '../../src/sum/origin.ts';
import { isFailure, type MurmurError } from '../../src/support/errors.ts';
import { MemorySpool } from '../../src/support/memory-spool.ts';
import { copyOfBytes } from '../../src/support/spool.ts';
import type { AccumulatorClient, LearnerInfo } from '../accumulator/accumulator-client.ts';
import { AccumulatorHost, type AccumulatorHostComponents } from '../accumulator/accumulator-host.ts';
import type { BatchLosses, LossProbe } from '../accumulator/guards/loss-probe.ts';
import { createPoisoningDetector } from '../accumulator/guards/poisoning-detector.ts';
import { UpdateGuard } from '../accumulator/guards/update-guard.ts';
import type { ClientState } from '../accumulator/vectors/accumulator-snapshots.ts';
import type { Checkpoint } from '../checkpoint/checkpoint.ts';
import type { RoundConditions } from '../engine/round-driver.ts';
import { BestWeights } from './best-weights.ts';
import type { EvaluationScope, LearnerSetup } from './learner.ts';
import type { LearnerMethod, ResultOf, SendCall } from './learner-calls.ts';
import type { LearnerRunner, LearnerTraits, ReplicaScores } from './learner-runner.ts';
import type { SharedCopy } from './local-weights.ts';

/** The result of saving a peer's `.mur` model file. */
export interface SavedModel {
  /** The path of the file, or null if no file was requested or writing failed. */
  readonly file: string | null;
  readonly replicaBytes: number;
  /** Set if the model is not in the requested file. */
  readonly failure?: MurmurError;
}

export interface HostedLearnerComponents
  extends Pick<AccumulatorHostComponents, 'clock' | 'reader' | 'createAccumulator' | 'onPublished' | 'pause'>,
    Pick<AccumulatorClient, 'prepare'> {
  readonly send: SendCall;
  /** Reserves space for the model file before training, once the shard is known. */
  readonly reserveModel?: (bitsPerWeight: number | undefined) => Promise<void>;
  /** Stores the contents of a model file. If omitted, the model is not saved. */
  readonly storeModel?: (bytes: Uint8Array) => Promise<SavedModel>;
}

export interface HostedLearnerInit extends Pick<LearnerSetup, 'config' | 'start'> {
  readonly origin: OriginKey;
}

/** A learner as its peer sees it: its accumulator, which stays on the network thread, and calls to wherever it runs. */
export class HostedLearner {
  readonly host: AccumulatorHost;
  readonly pause: () => Promise<void>;
  /** While the peer fine-tunes in private, its residual counts as part of its model. */
  phase: { readonly isPrivate: boolean } = { isPrivate: false };
  /** The state of the strategy, whose functions run on the network thread. */
  readonly strategyStates = new MethodStates();
  readonly #components: HostedLearnerComponents;
  readonly #config: SwarmConfig;
  readonly #best: BestWeights;
  readonly #calls = pLimit(1);
  #started: { readonly traits: LearnerTraits; readonly guard: UpdateGuard } | null = null;
  /** The interval of `Learner.sharedRefreshes` in which the learner last got the shared sum. */
  #refreshedIn = -1;

  constructor(components: HostedLearnerComponents, init: HostedLearnerInit) {
    const client: AccumulatorClient = {
      prepare: async () => components.prepare?.(),
      start: (checkpoint) => this.#start(checkpoint),
      state: () => this.#state(),
    };
    this.host = new AccumulatorHost(
      { ...components, client, pool: inlinePool, createSpool: () => new MemorySpool() },
      init,
    );
    this.pause = components.pause;
    this.#components = components;
    this.#config = init.config;
    this.#best = new BestWeights(this.host.accumulator);
  }

  /** Available once the accumulator has started. */
  get traits(): LearnerTraits {
    return this.#started!.traits;
  }

  /** Available once the accumulator has started. */
  get guard(): UpdateGuard {
    return this.#started!.guard;
  }

  /** Calls the learner's `LearnerRunner`. Calls run one at a time, in order. */
  call<Method extends LearnerMethod>(
    method: Method,
    ...[argument]: Parameters<LearnerRunner[Method]>
  ): Promise<ResultOf<Method>> {
    return this.#calls(() => this.#components.send({ method, argument })) as Promise<ResultOf<Method>>;
  }

  /** Returns a copy of the shared sum if the learner needs a fresh one at this point of the compression schedule. */
  async sharedIfDue(progress: number): Promise<SharedCopy | null> {
    const { sharedRefreshes } = this.traits;
    if (sharedRefreshes !== null) {
      const interval = Math.floor(progress * sharedRefreshes);
      if (interval <= this.#refreshedIn) return null;
      this.#refreshedIn = interval;
    }
    return this.#readShared();
  }

  /**
   * Discards the unpublished steps after a divergence, and returns its cause. Rethrows any other error, or a repeated one.
   *
   * @param backOff See `AmplificationLimit.backOff`.
   */
  async recover(error: unknown, backOff?: () => boolean): Promise<string> {
    if (!isFailure(error) || error.failure.code !== 'TRAINING_DIVERGED') throw error;
    this.host.accumulator.discardResidual();
    await this.call('reset');
    if (!this.guard.rejected(error, backOff?.())) throw error;
    return error.failure.problem;
  }

  /** Returns the peers whose updates harm the model, or null unless the poisoning detector is due after this round. */
  async findHarmful(loss: number, samples: number): Promise<readonly PeerName[] | null> {
    const { detector, mutex } = this.host;
    return detector?.onRoundEnd({ loss, samples }) ? mutex(() => detector.findHarmful()) : null;
  }

  /** Undoes the recent updates of the peers that have been expelled. */
  async expel({ expelled, members }: RoundConditions): Promise<void> {
    const { detector, mutex } = this.host;
    if (detector !== null) await mutex(() => detector.expel(expelled, members));
  }

  /** Scores a copy of the shared sum, so that the exchange goes on meanwhile. */
  async evaluate(scope: EvaluationScope, swarmSamples: number): Promise<ReplicaScores> {
    const { accumulator } = this.host;
    const { fingerprintHolds, ...scored } = await this.host.mutex(() => ({
      ...accumulator.copySum(),
      fingerprintHolds: accumulator.sum.isConsistent(),
    }));
    requireRange(scored.values);
    const shared = { sum: scored.values, offset: this.#copyOffset() };
    const scores = await this.call('evaluate', { shared, scope, swarmSamples });
    if (scope === 'subset') this.#best.offer(scores.referenceLoss ?? scores.loss, swarmSamples, scored);
    return { ...scores, fingerprintHolds };
  }

  async saveModel(): Promise<SavedModel> {
    const bytes = await this.call('save', await this.#readShared());
    return this.#components.storeModel?.(bytes) ?? { file: null, replicaBytes: bytes.length };
  }

  /** Restores the best evaluated weights if the current ones are worse. Call it after a failure, just before saving. */
  async rollBack(): Promise<void> {
    const { swarmSamples } = this.#best;
    const scores = await this.call('evaluate', { shared: await this.#readShared(), scope: 'subset', swarmSamples });
    await this.host.mutex(() => this.#best.restoreIfBetterThan(scores.referenceLoss ?? scores.loss));
  }

  #readShared(): Promise<SharedCopy> {
    return this.host.mutex(() => ({ sum: this.host.accumulator.copySum().values, offset: this.#copyOffset() }));
  }

  #copyOffset(): Float32Array | null {
    return this.phase.isPrivate ? this.host.accumulator.copyResidual() : null;
  }

  async #start(checkpoint: Checkpoint | null): Promise<LearnerInfo> {
    const { host } = this;
    const saved = checkpoint && {
      optimizer: copyOfBytes(checkpoint.optimizer),
      drawn: checkpoint.progress.drawn,
      methods: copyOfBytes(checkpoint.methods.learner),
    };
    if (checkpoint !== null) this.strategyStates.restore(copyOfBytes(checkpoint.methods.strategy));
    const traits = await this.call('start', saved);
    await this.#components.reserveModel?.(traits.replicaSize?.bitsPerWeight);
    const probe = traits.hasLossProbe ? this.#lossProbe() : null;
    this.#started = { traits, guard: new UpdateGuard(host.accumulator, probe, this.#config.isUnguarded) };
    if (this.#config.exchange.untrusted) host.detector = createPoisoningDetector(host.accumulator, probe);
    return traits.info;
  }

  async #state(): Promise<ClientState> {
    // An unreadable checkpoint must never replace a good one.
    this.host.accumulator.requireRange();
    const { optimizer, drawn, methods: learner } = await this.call('state');
    const methods = { learner, strategy: this.strategyStates.save() };
    return { optimizer, methods, progress: { round: 0, drawn, atMs: this.#components.clock.nowMs() } };
  }

  /** Returns a proxy for `Learner.lossProbe`. */
  #lossProbe(): LossProbe {
    const draw = (kind: keyof LossProbe) => (): BatchLosses => {
      let calls = 0;
      return (weights) => this.call('losses', { kind, draws: calls++ === 0, weights });
    };
    return { validation: draw('validation'), shard: draw('shard'), trials: draw('trials') };
  }
}
