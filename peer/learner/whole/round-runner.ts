import type { EncodedSnapshot } from '../../../protocols/snapshot/recent-snapshots.ts';
import { FrameReader, type UpdateReader } from '../../../protocols/updates/update-reader.ts';
import { areFinite, fixedPointUnit, requireRange } from '../../../src/sum/fixed-point.ts';
import type { OriginKey } from '../../../src/sum/origin.ts';
import type { Clock } from '../../../src/support/clock.ts';
import { isFailure } from '../../../src/support/errors.ts';
import { runAtOnce } from '../../../src/support/sliced-task.ts';
import { joinPieces } from '../../../src/support/spool.ts';
import { contributionFactor, peerRandom } from '../../../src/swarm-config.ts';
import type { Checkpoint, CheckpointHead } from '../../checkpoint/checkpoint.ts';
import { readFloats } from '../../checkpoint/checkpoint.ts';
import { openCheckpoint } from '../../checkpoint/checkpoint-format.ts';
import { createPoisoningDetector } from '../../replica/guards/poisoning-detector.ts';
import { relativeStep, sampleEntries } from '../../replica/guards/step-size.ts';
import { UpdateGuard } from '../../replica/guards/update-guard.ts';
import type { Publisher } from '../../replica/publishing/publisher.ts';
import type { Replica, ReplicaInit } from '../../replica/replica.ts';
import { ReplicaCore } from '../../replica/replica-core.ts';
import type { Adoption, ArrivedFrame, Drift, ReplicaInfo } from '../../replica/replica-host.ts';
import type { RoundTimes } from '../../replica/residual-age.ts';
import { ResidualSelector } from '../../replica/residual-selector.ts';
import { BestWeights } from '../best-weights.ts';
import { type EvaluationScope, type Learner, trainRound } from '../learner.ts';
import type { ReplicaScores, RoundInput, RoundOutput, SumState } from '../learner-host.ts';
import { UNDESCRIBED_LEARNER, withDefaultScores } from '../learner-host.ts';
import type { LearnerSetup } from '../learner-setup.ts';
import { LocalWeights } from '../local-weights.ts';
import { LookaheadBuffer } from '../lookahead-buffer.ts';

/** The dependencies that a `RoundRunner` gets from the process or simulation that hosts it. */
export interface RunnerEnvironment {
  readonly clock: Pick<Clock, 'nowMs'>;
  /** Lets a simulation substitute an instrumented replica. */
  readonly createReplica?: (start: Int32Array, init: ReplicaInit) => Replica;
  /** Lets the peers of one process decode each frame only once. */
  readonly reader?: UpdateReader;
}

export interface RoundRunnerComponents extends RunnerEnvironment, LearnerSetup {}

export interface RoundRunnerInit {
  readonly shard: number;
  readonly origin: OriginKey;
  /** The state to resume from, if any. */
  readonly checkpoint: Uint8Array | null;
}

type Published = Pick<RoundOutput, 'frame' | 'residualShare' | 'discarded'>;

/** Runs the rounds of a pinned plan or a baseline on the replica thread: applies the received updates, trains the learner, and publishes an update. */
export class RoundRunner {
  readonly #components: RoundRunnerComponents;
  readonly #core: ReplicaCore;
  readonly #replica: Replica;
  readonly #lookahead: LookaheadBuffer;
  readonly #learner: Learner;
  readonly #publisher: Publisher;
  readonly #guard: UpdateGuard;
  readonly #best: BestWeights;

  #round = 0;
  #samples = 0;

  /** Throws MESSAGE_INVALID if the checkpoint was written for a different model. */
  constructor(components: RoundRunnerComponents, { shard, origin, checkpoint }: RoundRunnerInit) {
    const { config, strategy, clock } = components;
    const { layout, exchange, seed } = config;
    const reader = components.reader ?? new FrameReader(layout, fixedPointUnit(exchange.latticeBits));
    const core = new ReplicaCore(
      {
        ...components,
        read: (frame) => reader.read(frame.origin, frame.bytes, clock.nowMs()),
        onDiscarded: () => this.#learner.resetOptimizer?.(),
      },
      origin,
    );
    const { replica } = core;
    this.#components = components;
    this.#core = core;
    this.#replica = replica;
    this.#lookahead = new LookaheadBuffer(strategy.lookahead ?? exchange.lookahead, replica);
    this.#learner = components.createLearner(new LocalWeights(layout, replica, this.#lookahead), shard);
    this.#guard = new UpdateGuard(replica, this.#learner.lossProbe ?? null);
    this.#best = new BestWeights(replica.sum);
    if (exchange.untrusted) core.detector = createPoisoningDetector(replica, this.#learner.lossProbe ?? null);
    const saved = checkpoint && openCheckpoint(checkpoint, layout.size);
    const random = peerRandom(seed, shard).fork('selection');
    this.#publisher = strategy.createPublisher({
      config,
      replica,
      selector: new ResidualSelector(replica, random, exchange),
      // Updates that never reach another peer need no check.
      guard: strategy.isIsolated ? undefined : this.#guard,
      phase: shard,
      sinceMs: saved?.progress.atMs ?? null,
    });
    if (saved !== null) this.#restore(saved);
  }

  info(): ReplicaInfo {
    return { ...(this.#learner.info ?? UNDESCRIBED_LEARNER), vector: this.#core.vector };
  }

  /** Runs one round. Throws TRAINING_DIVERGED if this peer must stop training. */
  async round(input: RoundInput, beganMs = this.#components.clock.nowMs()): Promise<RoundOutput> {
    const { clock, config } = this.#components;
    const { localSteps } = input.setting;
    const samples = localSteps * config.batchSize;
    const startMs = clock.nowMs();
    const drifts = runAtOnce(this.#core.absorb(input.arrived));
    const { detector } = this.#core;
    await detector?.expel(input.expelled ?? [], input.members);

    const trainMs = clock.nowMs();
    const before = this.#measuresSteps ? sampleEntries(this.#replica.residual) : null;
    const loss = await this.#train(input);
    this.#samples += samples;
    const harmful = detector?.onRoundEnd({ loss, samples }) ? await detector.findHarmful() : undefined;
    const stepSize = before && this.#sizeOfSteps(before, input);

    const publishMs = clock.nowMs();
    const published = await this.#publishOrDiscard(input, { loss, samples, stepSize }, { beganMs, nowMs: publishMs });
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

  /** Adds updates to the shared sum without training. */
  absorb(arrived: readonly ArrivedFrame[]): readonly Drift[] {
    return runAtOnce(this.#core.absorb(arrived));
  }

  /** Replaces the shared sum with another peer's snapshot, then replays the updates that the snapshot lacks. */
  adopt(adoption: Adoption): readonly Drift[] {
    return runAtOnce(this.#core.adopt(adoption));
  }

  snapshot(): EncodedSnapshot<Uint8Array> {
    return { bytes: joinPieces(this.#core.snapshot()), vector: this.#core.vector };
  }

  checkpoint(head: CheckpointHead): Uint8Array {
    // An unreadable checkpoint must never replace a good one.
    requireRange(this.#replica.sum.values);
    if (![this.#replica.residual, ...this.#learnerState].every(areFinite)) this.#discardSteps();
    const progress = { round: this.#round, drawn: this.#samples, atMs: this.#components.clock.nowMs() };
    return joinPieces(this.#core.checkpoint(head, { optimizer: this.#learnerState, progress }));
  }

  async evaluate(scope: EvaluationScope, swarmSamples: number): Promise<ReplicaScores> {
    const { clock } = this.#components;
    const { sum } = this.#replica;
    const startMs = clock.nowMs();
    const scores = await this.#learner.evaluate(scope, swarmSamples);
    requireRange(sum.values);
    if (scope === 'subset') this.#best.offer(scores.loss, swarmSamples);
    return {
      ...withDefaultScores(scores, scope),
      fingerprintHolds: sum.isConsistent(),
      tookMs: clock.nowMs() - startMs,
    };
  }

  sumState(): SumState {
    return { ...runAtOnce(this.#core.check()), values: this.#replica.sum.values.slice() };
  }

  /** Returns the contents of the model file, or an empty array if the learner has no `save` method. */
  async saveModel(): Promise<Uint8Array> {
    return (await this.#learner.save?.()) ?? new Uint8Array();
  }

  /** See `LearnerHost.rollBack`. */
  async rollBack(): Promise<void> {
    const { loss } = await this.#learner.evaluate('subset', this.#best.swarmSamples);
    this.#best.restoreIfBetterThan(loss);
  }

  get #learnerState(): readonly Float32Array[] {
    return this.#learner.optimizerState ?? [];
  }

  #restore(saved: Checkpoint): void {
    const { round, drawn } = saved.progress;
    runAtOnce(this.#core.restore(saved));
    runAtOnce(readFloats('optimizer', saved.optimizer, this.#learnerState));
    this.#round = round;
    this.#samples = drawn;
    this.#learner.skipSamples?.(drawn);
  }

  /** Whether the guard has only the size of the steps to go by. */
  get #measuresSteps(): boolean {
    return this.#learner.lossProbe === undefined && !this.#components.strategy.isIsolated;
  }

  /** Returns the mean size of the round's steps, from samples of the residual. */
  #sizeOfSteps(before: readonly number[], { members, setting }: RoundInput): number {
    const { residual, sum, unit } = this.#replica;
    const weights = sampleEntries(sum.values).map((value) => value * unit);
    return (members * relativeStep(before, sampleEntries(residual), weights)) / Math.sqrt(setting.localSteps);
  }

  #train(input: RoundInput): Promise<number> {
    const { members, delayRounds, swarmSamples, compressionProgress, setting, site } = input;
    const { strategy, config } = this.#components;
    const { localSteps } = setting;
    const { labelSkew = 0 } = this.#learner;
    const rule = (strategy.addsUp ?? strategy.isShared) ? config.exchange.contribution : 'sum';
    const { weight, peers } = site !== undefined && strategy.isShared ? site : { weight: 1, peers: members };
    const learningRateScale = weight * contributionFactor(rule, peers, localSteps);
    this.#lookahead.beginRound({ members, localSteps, delayRounds, labelSkew });
    return trainRound(this.#learner, { steps: localSteps, learningRateScale, swarmSamples, compressionProgress });
  }

  /**
   * Publishes the round's update. If training diverged, discards the steps and publishes zeros instead, because peers
   * of a synchronous strategy wait for one frame per round.
   */
  async #publishOrDiscard(
    input: RoundInput,
    { loss, samples, stepSize }: { loss: number; samples: number; stepSize: number | null },
    times: RoundTimes,
  ): Promise<Published> {
    try {
      await this.#guard.checkLoss(loss, samples);
      if (stepSize !== null) this.#guard.checkStep(stepSize);
      const published = await this.#publish(input, samples, times);
      this.#guard.accepted();
      return published;
    } catch (error) {
      if (!isFailure(error) || error.failure.code !== 'TRAINING_DIVERGED') throw error;
      this.#discardSteps();
      if (!this.#guard.rejected(error)) throw error;
      return { ...(await this.#publish(input, samples, times)), discarded: error.failure.problem };
    }
  }

  /** Restarts training from the shared weights. */
  #discardSteps(): void {
    this.#core.discardResidual();
    this.#lookahead.ahead.fill(0);

    this.#learner.resetOptimizer?.();
  }

  /** Moves one update from the residual to the shared sum, and encodes it as a frame for the other peers. */
  async #publish({ setting, ownSamples }: RoundInput, samples: number, times: RoundTimes): Promise<Published> {
    const { isShared, isCollective = false } = this.#components.strategy;
    const mask = this.#learner.pruningMask?.() ?? null;
    const publication = await this.#publisher.publication({ ...times, round: this.#round, setting, mask });
    const { delta, sparse, residualShare } = publication;
    const header = { samples: ownSamples + samples, publishedAtMs: times.nowMs, isTraceable: !isCollective };
    const frame = isShared ? this.#core.publish(publication, header) : null;
    if (frame === null) this.#replica.publish(delta);
    await this.#learner.onPublished?.(delta, sparse);
    this.#lookahead.published(delta);
    return { frame, residualShare };
  }
}
