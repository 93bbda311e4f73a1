import type { EncodedSnapshot } from '../../protocols/snapshot/recent-snapshots.ts';
import { decodeAnnouncedSnapshot, encodeSnapshot } from '../../protocols/snapshot/snapshot.ts';
import { type DecodedUpdate, FrameReader, type UpdateReader } from '../../protocols/updates/update-reader.ts';
import type { Delta } from '../../src/sum/delta.ts';
import { areFinite, fixedPointUnit, requireRange } from '../../src/sum/fixed-point.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import { peerRandom, type SwarmConfig } from '../../src/swarm-config.ts';
import { createLookahead } from './create-lookahead.ts';
import { BestWeights } from './guards/best-weights.ts';
import { PoisoningDetector } from './guards/poisoning-detector.ts';
import { UpdateGuard } from './guards/update-guard.ts';
import type {
  Adoption,
  ArrivedFrame,
  Drift,
  ReplicaInfo,
  ReplicaScores,
  RoundInput,
  RoundOutput,
  SumState,
} from './hosts/replica-host.ts';
import type { CreateLearner, EvaluationScope, Learner } from './learner.ts';
import { LocalWeights } from './local-weights.ts';
import type { Lookahead } from './lookahead.ts';
import { contributionOf, type Publisher, type PublishingPolicy } from './publishing/publisher.ts';
import type { RoundTimes } from './publishing/residual-age.ts';
import { HostEntries } from './publishing/residual-entries.ts';
import { applyFrames, frameOf } from './publishing/update-frames.ts';
import { Replica, type ReplicaInit } from './replica.ts';
import { decodeRunnerState, encodeRunnerState, joinVectors, type RunnerState, splitInto } from './runner-state.ts';
import { normalizedContribution } from './step-factors.ts';

/** The dependencies that a `RoundRunner` gets from the process or simulation that hosts it. */
export interface RunnerEnvironment {
  readonly clock: Pick<Clock, 'nowMs'>;
  /** Lets a simulation substitute an instrumented replica. */
  readonly createReplica?: (start: Int32Array, init: ReplicaInit) => Replica;
  /** Lets the peers of one process decode each frame only once. */
  readonly reader?: UpdateReader;
}

export interface RoundRunnerComponents extends RunnerEnvironment {
  readonly config: SwarmConfig;
  readonly strategy: PublishingPolicy;
  /** The initial weights in fixed point, identical on all peers. Not modified. */
  readonly start: Int32Array;
  readonly createLearner: CreateLearner;
}

export interface RoundRunnerInit {
  readonly shard: number;
  readonly origin: OriginKey;
  /** The state to resume from, if any. */
  readonly checkpoint: Uint8Array | null;
}

type Published = Pick<RoundOutput, 'frame' | 'residualShare' | 'residualMs' | 'discarded'>;

const UNDESCRIBED_LEARNER = { backend: 'custom', shardSamples: 0, testSamples: 0, dataDigest: null };

/** Runs rounds on the replica thread: applies the received updates, trains the learner, and publishes an update. */
export class RoundRunner {
  readonly #components: RoundRunnerComponents;
  readonly #replica: Replica;
  readonly #lookahead: Lookahead;
  readonly #learner: Learner;
  readonly #publisher: Publisher;
  readonly #guard: UpdateGuard;
  readonly #best: BestWeights;
  /** Null if peers trust each other. */
  readonly #poisoningDetector: PoisoningDetector | null;
  readonly #read: (frame: ArrivedFrame) => DecodedUpdate;
  #round = 0;
  #samples = 0;

  /** Throws MESSAGE_INVALID if the checkpoint was written for a different model. */
  constructor(components: RoundRunnerComponents, { shard, origin, checkpoint }: RoundRunnerInit) {
    const { config, strategy, start, clock, createReplica = (...args) => new Replica(...args) } = components;
    const { layout, exchange, seed } = config;
    const unit = fixedPointUnit(exchange.latticeBits);
    const reader = components.reader ?? new FrameReader(layout, unit);
    const onApplied = (from: OriginKey, delta: Delta) => {
      this.#poisoningDetector?.applied(from, delta);
      this.#lookahead.history?.received(delta);
    };
    const replica = createReplica(start.slice(), { unit, origin, hashSeed: seed, onApplied });
    this.#components = components;
    this.#read = (frame) => reader.read(frame.origin, frame.bytes, clock.nowMs());
    this.#replica = replica;
    this.#lookahead = createLookahead(strategy.lookahead ?? exchange.lookahead, replica);
    this.#learner = components.createLearner(new LocalWeights(layout, replica, this.#lookahead), shard);
    this.#guard = new UpdateGuard(replica, this.#learner.lossProbe ?? null);
    this.#best = new BestWeights(replica.sum);
    this.#poisoningDetector = exchange.untrusted ? this.#createPoisoningDetector() : null;

    const optimizerSize = this.#learnerState.reduce((sum, { length }) => sum + length, 0);
    const state = checkpoint && decodeRunnerState(checkpoint, { start, hashSeed: seed, optimizerSize });
    const random = peerRandom(seed, shard).fork('selection');
    const hostEntries = new HostEntries(replica, random, exchange);
    this.#publisher = strategy.createPublisher({
      config,
      replica,
      entries: this.#learner.deviceResidual?.entries(hostEntries, random) ?? hostEntries,
      // Updates that never reach another peer need no check.
      guard: strategy.isIsolated ? undefined : this.#guard,
      phase: shard,
      sinceMs: state?.atMs ?? null,
    });
    if (state !== null) this.#restore(state);
  }

  info(): ReplicaInfo {
    return { ...(this.#learner.info ?? UNDESCRIBED_LEARNER), vector: [...this.#replica.sum.vector.entries()] };
  }

  /** Runs one round. Throws TRAINING_DIVERGED if this peer must stop training. */
  async round(input: RoundInput, beganMs = this.#components.clock.nowMs()): Promise<RoundOutput> {
    const { clock, config } = this.#components;
    const { localSteps } = input.setting;
    const samples = localSteps * config.batchSize;
    const startMs = clock.nowMs();
    // Updates from this peer's earlier processes change the residual.
    if (input.arrived.some(({ origin }) => this.#replica.isFormer(origin))) await this.settle();
    const drifts = applyFrames(this.#replica, input.arrived, this.#read);
    await this.#poisoningDetector?.expel(input.expelled ?? [], input.members);

    const trainMs = clock.nowMs();
    // A closing round only publishes.
    const loss = localSteps === 0 ? 0 : await this.#train(input);
    this.#samples += samples;
    const harmful = await this.#poisoningDetector?.onRoundEnd({ loss, samples });

    const publishMs = clock.nowMs();
    this.#lookahead.endRound?.(input.members, input.setting);
    const published = await this.#publishOrDiscard(input, { loss, samples }, { beganMs, nowMs: publishMs });
    this.#round++;
    return {
      ...published,
      samples,
      localSteps,
      loss,
      lookahead: this.#lookahead.describe(),
      computeMs: publishMs - trainMs,
      codecMs: trainMs - startMs + (clock.nowMs() - publishMs),
      drifts,
      ...(harmful && { harmful }),
    };
  }

  /**
   * Runs a round in two phases, for simulations. Applies the received updates now, and returns a function that trains
   * and publishes.
   */
  begin(input: RoundInput): () => Promise<RoundOutput> {
    const beganMs = this.#components.clock.nowMs();
    const drifts = this.absorb(input.arrived);
    return async () => ({ ...(await this.round({ ...input, arrived: [] }, beganMs)), drifts });
  }

  /** Copies device state back to host memory. Call it before `absorb`, `adopt` and `checkpoint`. */
  async settle(): Promise<void> {
    await this.#learner.deviceResidual?.syncToHost();
  }

  /** Adds updates to the shared sum without training. */
  absorb(arrived: readonly ArrivedFrame[]): readonly Drift[] {
    this.#learner.deviceResidual?.assertSynced();
    return applyFrames(this.#replica, arrived, this.#read);
  }

  /** Replaces the shared sum with another peer's snapshot, then replays the updates that the snapshot lacks. */
  adopt({ snapshot, vector, replay, abandoned }: Adoption): readonly Drift[] {
    const { start, config } = this.#components;
    this.#learner.deviceResidual?.assertSynced();
    const isResidualDiscarded = this.#replica.adopt(
      decodeAnnouncedSnapshot(snapshot.subarray(0, snapshot.length), vector, { start, hashSeed: config.seed }),
    );
    if (isResidualDiscarded) this.#learner.resetOptimizer?.();
    if (abandoned !== null) {
      const deltas = abandoned.updates.map((frame) => this.#read(frame).delta);
      this.#replica.abandonOrigin(abandoned.above, deltas, abandoned.next);
    }
    this.#poisoningDetector?.rebase();
    return this.absorb(replay);
  }

  snapshot(): EncodedSnapshot<Uint8Array> {
    const snapshot = this.#replica.sum.snapshot();
    return { bytes: encodeSnapshot(snapshot, this.#components.start), vector: snapshot.vector };
  }

  checkpoint(): Uint8Array {
    this.#learner.deviceResidual?.assertSynced();
    // An unreadable checkpoint must never replace a good one.
    requireRange(this.#replica.sum.values);
    if (![this.#replica.residual, ...this.#learnerState].every(areFinite)) this.#discardSteps();
    const state = {
      replica: this.#replica.state(),
      optimizer: joinVectors(this.#learnerState),
      round: this.#round,
      drawn: this.#samples,
      atMs: this.#components.clock.nowMs(),
    };
    return encodeRunnerState(state, this.#components.start);
  }

  async evaluate(scope: EvaluationScope, swarmSamples: number): Promise<ReplicaScores> {
    const { clock } = this.#components;
    const { sum } = this.#replica;
    const startMs = clock.nowMs();
    const scores = await this.#learner.evaluate(scope, swarmSamples);
    requireRange(sum.values);
    if (scope === 'subset') this.#best.offer(scores.loss, swarmSamples);
    const defaults = { latentAccuracy: null, replicaBytes: null, whole: scope !== 'subset' };
    return { ...defaults, ...scores, fingerprintHolds: sum.isConsistent(), tookMs: clock.nowMs() - startMs };
  }

  sumState(): SumState {
    return this.#replica.sumState();
  }

  /** Returns the contents of the model file, or an empty array if the learner has no `save` method. */
  async saveModel(): Promise<Uint8Array> {
    return (await this.#learner.save?.()) ?? new Uint8Array();
  }

  /** See `ReplicaHost.rollBack`. */
  async rollBack(): Promise<void> {
    const { loss } = await this.#learner.evaluate('subset', this.#best.swarmSamples);
    this.#best.restoreIfBetterThan(loss);
  }

  get #learnerState(): readonly Float32Array[] {
    return this.#learner.optimizerState ?? [];
  }

  #createPoisoningDetector(): PoisoningDetector {
    const { lossProbe } = this.#learner;
    if (lossProbe !== undefined) return new PoisoningDetector(this.#replica, () => lossProbe.trials());
    throw new MurmurError({
      code: 'CONFIG_INVALID',
      field: 'exchange.untrusted',
      problem: "the learner has no way to test other peers' updates",
      hint: 'add a `lossProbe` to the learner, or set exchange.untrusted to false',
    });
  }

  #restore(state: RunnerState): void {
    this.#replica.restore(state.replica);
    this.#poisoningDetector?.rebase();
    splitInto(this.#learnerState, state.optimizer);
    this.#round = state.round;
    this.#samples = state.drawn;
    this.#learner.skipSamples?.(state.drawn);
  }

  #train({ members, delayRounds, swarmSamples, setting }: RoundInput): Promise<number> | number {
    const { strategy, config } = this.#components;
    const { history } = this.#lookahead;
    const contribution =
      history !== undefined && setting.localSteps === 1 && this.#learner.stepScaling === 'adaptive'
        ? normalizedContribution(members, history.agreement)
        : contributionOf(strategy, config.exchange, members, setting);
    const labelSkew = this.#learner.labelSkew ?? 0;
    this.#lookahead.beginRound({ ...setting, members, delayRounds, contribution, labelSkew });
    return this.#learner.train({ steps: setting.localSteps, learningRateScale: contribution, swarmSamples });
  }

  /**
   * Publishes the round's update. If training diverged, discards the steps and publishes zeros instead, because peers
   * of a synchronous strategy wait for one frame per round.
   */
  async #publishOrDiscard(
    input: RoundInput,
    { loss, samples }: { loss: number; samples: number },
    times: RoundTimes,
  ): Promise<Published> {
    try {
      await this.#guard.checkLoss(loss, samples);
      const published = await this.#publish(input, samples, times);
      this.#guard.accepted();
      return published;
    } catch (error) {
      if (!isFailure(error) || error.failure.code !== 'TRAINING_DIVERGED') throw error;
      await this.settle();
      this.#discardSteps();
      if (!this.#guard.rejected(error)) throw error;
      await this.#learner.deviceResidual?.syncToDevice();
      return { ...(await this.#publish(input, samples, times)), discarded: error.failure.problem };
    }
  }

  /** Restarts training from the shared weights. */
  #discardSteps(): void {
    this.#replica.discardResidual();
    this.#lookahead.ahead.fill(0);
    this.#lookahead.history?.forget();
    this.#learner.resetOptimizer?.();
  }

  /** Moves one update from the residual to the shared sum, and encodes it as a frame for the other peers. */
  async #publish({ setting, ownSamples }: RoundInput, samples: number, times: RoundTimes): Promise<Published> {
    const { isShared, isCollective = false } = this.#components.strategy;
    const mask = this.#learner.pruningMask?.() ?? null;
    const publication = await this.#publisher.publication({ ...times, round: this.#round, setting, mask });
    const { delta, sparse, residualShare, residualMs } = publication;
    const sequence = this.#replica.publish(delta);
    await this.#learner.onPublished?.(delta, sparse);
    // A learner that trains on a GPU updates the lookahead there.
    if (this.#learner.deviceResidual === undefined) this.#lookahead.published(delta);
    if (!isShared) return { frame: null, residualShare, residualMs };
    const header = { sequence, samples: ownSamples + samples, publishedAtMs: times.nowMs, isTraceable: !isCollective };
    return { frame: { sequence, bytes: frameOf(this.#replica, publication, header) }, residualShare, residualMs };
  }
}
