import type { Network } from '../../protocols/network.ts';
import type { Status } from '../../protocols/status/messages.ts';
import { MIN_DENSE_RATE } from '../../src/codecs/rate-encoder.ts';
import { partitionRange, type Range } from '../../src/sum/delta.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import { batchesOf } from '../../src/support/batches.ts';
import type { SlicedTask } from '../../src/support/sliced-task.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { AccumulatorHost, AccumulatorListener } from '../accumulator/accumulator-host.ts';
import type { StepScaling } from '../accumulator/step-scaling.ts';
import type { SyncedTensor } from '../accumulator/synced-tensor.ts';
import type { UpdatePart } from '../accumulator/update-frames.ts';
import type { Destination } from '../accumulator/vectors/hand-out.ts';
import type { ReplicaWeights } from '../accumulator/vectors/replica-weights.ts';
import type { Encoding, UpdateEncoder } from '../accumulator/vectors/update-encoder.ts';
import type { Engine } from '../engine/engine.ts';
import type { RoundConditions } from '../engine/round-driver.ts';
import type { TrainedRound } from '../progress/counters.ts';
import { AmplificationLimit } from './amplification-limit.ts';
import { type Piece, UploadPacer } from './closing/upload-pacer.ts';
import { ConflictBoard } from './conflict-board.ts';
import { type Ending, effectivePeers, Fairness, type FairnessInit } from './fairness.ts';
import { Flusher } from './flusher.ts';
import { type Partition, PartitionCursor } from './partition-cursor.ts';
import { type ReplicaProgress, ReplicaSchedule } from './replica-schedule.ts';
import { LearningRule } from './rule/learning-rule.ts';
import { SyncQueue } from './sync-queue.ts';
import { ControlVariates } from './variates/control-variates.ts';

/**
 * Sites that differ need control variates once their conflict (see `ConflictBoard`) has been at least `level` for `steps`
 * steps.
 */
const LASTING_CONFLICT = { level: 0.5, steps: 64 };
/** A sync of the whole model is treated as a pass with one partition. */
const ONLY_PARTITION = { index: 0, count: 1 };

export interface PartitionSyncComponents {
  readonly network: Network;
  readonly clock: Clock;
  readonly engine: Engine;
  readonly host: AccumulatorHost;
  readonly encoder: UpdateEncoder;
  readonly weights: ReplicaWeights;
  /** Returns the progress of the compression schedule. It is called only if this peer compresses its replica. */
  readonly progress: () => ReplicaProgress;
  /** Awaited between two updates, so that the network and the loop can run. */
  readonly pause: () => Promise<void>;
  /** Watches a background task, and reports it if it fails. */
  readonly supervise: (task: Promise<void>) => void;
}

export interface PartitionSyncInit extends FairnessInit {
  readonly layout: TensorLayout<SyncedTensor>;
  /** The number of syncs that may be in flight. */
  readonly depth: number;
}

/** When and how the loop should sync next. */
export interface NextSync {
  readonly steps: number;
  /**
   * The range to sync, or null for the whole model. The loop first collects the received updates, and then uploads and
   * downloads this range.
   */
  readonly partition: Range | null;
  /** If `partition` is set, the loop also collects the received updates every `collectSteps` steps until the sync. */
  readonly collectSteps: number;
  /** The partitions of the following syncs that may begin before this sync has ended. */
  readonly later: readonly Range[];
}

/** Describes the weights that a loop uploads. */
export interface UploadedSteps {
  /** The number of steps since the last sync. */
  readonly steps: number;
  readonly scaling: StepScaling;
  /** Maps the index of each tensor with sparse gradients to its changed rows. All other rows are unchanged. */
  readonly rows?: ReadonlyMap<number, Int32Array>;
  /** Returns whether a block holds an edit of the weights, rather than optimizer steps. */
  readonly hasJumped?: (block: Range) => boolean;
}

/** What a loop reports about the steps of a round. */
export type RoundReport = Omit<TrainedRound, 'samples' | 'lookahead' | 'skew' | 'disagreedAtFirst' | 'gain'>;

export interface CommittedSync extends RoundConditions {
  /** If the sync has ended a pass, the squared norm of the changes in that pass. Otherwise null. */
  readonly passEnergy: number | null;
  readonly encodingMs: number;
}

/**
 * The default exchange, for any loop that keeps its own weights. A sync is three calls, which follow the formula in
 * docs/concepts/exchange.md:
 *
 *     upload      change, dominant part (see `DampedSum`), and
 *                 residual = 0.95 * residual + gain * (change - dominant) + dominant / n
 *     commit      publish the top-k of the residual, quantized
 *     download    weights = initial weights + S * unit + lookahead * residual
 */
export class PartitionSync {
  readonly rule: LearningRule;
  readonly conflicts: ConflictBoard;
  readonly fairness: Fairness;
  readonly amplification = new AmplificationLimit();
  readonly schedule: ReplicaSchedule;
  readonly flusher: Flusher;
  readonly pacer: UploadPacer;
  /** Null if peers are untrusted, because the mean gradients that such peers announce cannot be limited or checked. */
  readonly variates: ControlVariates | null;
  readonly cursor: PartitionCursor;
  /** The partition of the current or last sync. Null stands for the whole model. */
  partition: Partition | null = null;
  readonly #components: PartitionSyncComponents;
  readonly #init: PartitionSyncInit;
  readonly #syncs: SyncQueue;
  /** Passes all updates to the learning rule's statistics, and queues the received updates for the loop. */
  readonly #recorder: AccumulatorListener;
  /**
   * The value of `host.adoptions` when the loop last downloaded the whole model. If the current value differs, a
   * snapshot has replaced the shared sum since then.
   */
  #adoptions = 0;
  /** This peer's sample count, as sent with its last published round. */
  #publishedSamples = 0;
  /** The result of `Fairness.weightOfOthers`. Null until the last sync is planned. */
  #finalOthers: number | null = null;
  #isFirstPass = true;
  #uncorrectedSteps = 0;

  constructor(components: PartitionSyncComponents, init: PartitionSyncInit) {
    const { engine, clock, weights } = components;
    const { node } = engine;
    const { layout, config } = init;
    const conflicts = new ConflictBoard(node);
    const isCommon = (position: number) => this.rule.isCommon(position);
    this.#components = components;
    this.#init = init;
    this.rule = new LearningRule(layout, weights);
    this.conflicts = conflicts;
    this.schedule = new ReplicaSchedule(node);
    this.pacer = new UploadPacer(clock, config);
    this.flusher = new Flusher({ engine, pacer: this.pacer, flush: (...args) => this.#flush(...args) }, config);
    this.variates =
      config.maxUpdateNorm === null ? new ControlVariates({ ...components, conflicts, isCommon }, layout) : null;
    this.fairness = new Fairness({ node, conflicts, variates: this.variates }, init);
    this.cursor = new PartitionCursor(layout.size);
    this.#syncs = new SyncQueue(this.cursor);
    this.#recorder = {
      gridsIn: (range) => this.rule.gridsIn(range),
      onPublished: (delta) => {
        this.fairness.detector.published(delta);
        if (node.split.contributing() > 1) this.rule.published(delta);
      },
      onReceived: (delta) => {
        this.fairness.detector.received(delta);
        this.rule.received(delta);
        if (engine.rounds.plan.passRounds > 1) weights.queue.add(delta);
      },
    };
  }

  /** Call before the engine joins. */
  start(): void {
    this.variates?.start();
    const { host, clock } = this.#components;
    host.addListener(this.#recorder);
    host.addListener({ onMerged: () => this.flusher.addMerge(new UploadPacer(clock, this.#init.config)) });
  }

  /**
   * Stops collecting statistics on updates, because collecting them would slow the closing passes. Call after the last
   * upload.
   */
  stop(): void {
    this.#components.host.removeListener(this.#recorder);
  }

  /**
   * Adds the loop's change to the residual. `values` holds the loop's weights for the planned range, or for the next
   * consecutive chunk of that range. Throws TRAINING_DIVERGED if a weight is not finite.
   */
  upload(values: Float32Array, offset: number, uploaded: UploadedSteps): SlicedTask {
    if (offset === (this.#syncs.next?.low ?? 0)) this.#begin(uploaded);
    for (const [tensor, rows] of uploaded.rows ?? []) this.rule.selectRows(tensor, rows);
    return this.rule.upload(values, offset);
  }

  /**
   * Publishes the uploaded range, and plans the next sync. The range's change instead stays in the residual until the
   * next pass if the link or a receiver cannot keep up, or if the accumulator is busy (for example, with a checkpoint). May
   * throw TRAINING_DIVERGED.
   */
  async commit(report: RoundReport, needsWholeModel = false): Promise<CommittedSync> {
    const { engine, clock, host } = this.#components;
    const { uplink, rounds, planner } = engine;
    const passEnergy = this.count(report);
    const partition = this.partition ?? ONLY_PARTITION;
    const samples = engine.node.metrics.swarm.own;
    const grant = uplink.grant(rounds.plan, partition.count);
    const sent = { bytes: 0, atMs: null as number | null, encodingMs: 0 };
    for (const parts of batchesOf(grant ? this.#partsOf(partition, samples) : [], host.width)) {
      if (sent.atMs !== null) await this.#betweenUpdates();
      if (host.isBusy) break;
      const { bytes, tookMs } = await this.#publish(parts, { rate: grant!.rate, isStreamed: true });
      sent.bytes += bytes;
      sent.encodingMs += tookMs;
      sent.atMs ??= clock.nowMs();
    }
    if (grant !== null && sent.atMs !== null) {
      this.#publishedSamples = samples;
      uplink.settle(sent.bytes, sent.atMs, grant);
      planner.streamCosts.encoded(sent.encodingMs, grant.rate, 1 / partition.count);
    }
    return { ...this.planNext(needsWholeModel), passEnergy, encodingMs: sent.encodingMs };
  }

  /** Writes the loop's next weights to `destination`. `range` is the synced range or a chunk of it. */
  download(range: Range, destination: Destination): SlicedTask {
    return this.rule.handOut(range, destination);
  }

  /**
   * Reports parts to the flusher, and then sends them. In the other order, a weight edit that arrives during the
   * encoding would count as sent.
   */
  #publish(parts: readonly UpdatePart[], encoding: Encoding): Promise<{ bytes: number; tookMs: number }> {
    for (const part of parts) this.flusher.published(this.#rangeOf(part), encoding.rate);
    return this.#send(parts, encoding);
  }

  /** Encodes parts of the residual, moves exactly the encoded values to the shared sum, and sends them. */
  #send(parts: readonly UpdatePart[], encoding: Encoding): Promise<{ bytes: number; tookMs: number }> {
    const { engine, clock, host, encoder } = this.#components;
    return engine.rounds.exclusively(async () => {
      const startMs = clock.nowMs();
      const updates = await Promise.all(
        parts.map((part) => encoder.encode(part, this.schedule.isPrivate ? null : encoding)),
      );
      const frames = await host.publish(updates);
      const tookMs = clock.nowMs() - startMs;
      const bytes = frames.reduce((sum, frame) => sum + engine.uplink.send(frame), 0);
      for (const update of updates) if (update.isClipped) this.flusher.addClipped(this.#rangeOf(update));
      engine.planner.residualShare = updates.at(-1)!.residualShare;
      return { bytes, tookMs };
    });
  }

  #rangeOf({ partition, partitions }: Piece): Range {
    return partitionRange(partition, partitions, this.#init.layout.size);
  }

  /** Publishes a piece of the model, outside of any round. Returns the bytes sent. */
  async publishAt(piece: Piece, encoding: Encoding): Promise<number> {
    const { engine, clock } = this.#components;
    const { bytes } = await this.#publish([{ ...piece, samples: engine.node.metrics.swarm.own }], encoding);
    engine.uplink.settle(bytes, clock.nowMs());
    return bytes;
  }

  /** This exchange's part of the status message. */
  get status(): Pick<Status, 'conflict' | 'replica'> {
    return { conflict: this.conflicts.own, replica: this.schedule.status };
  }

  get next(): NextSync {
    const { rounds, steps } = this.#components.engine;
    const { localSteps, collectSteps = localSteps } = rounds.plan;
    const rangeOf = ({ low, high }: Range) => ({ low, high });
    const { next, later } = this.#syncs;
    return {
      steps: localSteps - (steps % localSteps),
      partition: next && rangeOf(next),
      collectSteps,
      later: later.map(rangeOf),
    };
  }

  /** The range of the current or last sync. */
  get range(): Range {
    return this.partition ?? { low: 0, high: this.#init.layout.size };
  }

  /**
   * Whether the shards are non-IID while control variates are off. Control variates are off if the loop supplies no
   * gradients, or if peers are untrusted.
   */
  get isUncorrected(): boolean {
    return this.#uncorrectedSteps >= LASTING_CONFLICT.steps && this.#components.engine.absences.doSitesDiffer;
  }

  /** Plans the first sync. The loop has to download all weights next. */
  planFirst(): RoundConditions {
    this.#adoptions = this.#components.host.adoptions;
    return this.planNext(false);
  }

  /** Plans the next sync. A successful `commit` already calls this method, but a `commit` that throws does not. */
  planNext(needsWholeModel: boolean): RoundConditions {
    const { engine, host } = this.#components;
    const { config, depth } = this.#init;
    const conditions = engine.rounds.begin();
    if (this.schedule.size !== null) this.#followSchedule();
    // After a snapshot has replaced the shared sum, all weights have changed, so sync the whole model.
    const isWhole = needsWholeModel || host.adoptions !== this.#adoptions;
    const partitions = isWhole ? 1 : engine.rounds.plan.passRounds;
    this.#syncs.advance({ partitions, depth, phase: (engine.node.shard.number / config.peers) % 1 });
    return conditions;
  }

  /** Replaces the planned syncs with a single sync of the whole model. */
  planWholeModel(): void {
    this.#syncs.clear();
  }

  /** Plans the last sync of the run, which leaves this peer's share of the final model in the residual. */
  planLast(ending: Omit<Ending, 'roundSteps'>): void {
    const roundSteps = this.#components.engine.rounds.plan.localSteps;
    this.#finalOthers = this.fairness.weightOfOthers({ ...ending, roundSteps });
    this.planWholeModel();
  }

  /**
   * Records an upload's steps, and returns `CommittedSync.passEnergy`. For the last upload, call this instead of
   * `commit`, because the closing passes publish that upload.
   */
  count(report: RoundReport): number | null {
    const { planner, rounds } = this.#components.engine;
    const { localSteps: steps } = report;
    const endsPass = this.cursor.advance(this.range, steps);
    if (this.partition !== null) this.fairness.advance(steps);
    const lacksVariates = (this.variates?.lacksGradients ?? true) && this.conflicts.mean >= LASTING_CONFLICT.level;
    this.#uncorrectedSteps = lacksVariates ? this.#uncorrectedSteps + steps : 0;
    // Update `trainsTables` at the end of each pass, and after every sync of the first pass. If the loop runs faster
    // than its syncs, the first pass may take a third of the run.
    if (endsPass || this.#isFirstPass) planner.trainsTables = this.rule.trainsTables;
    if (endsPass) {
      this.#isFirstPass = false;
      this.fairness.endPass((position) => this.rule.isCommon(position), this.schedule.areDistinct);
    }
    if (steps > 0) {
      const lookahead = `${Number(this.rule.lookaheadAt(this.range.low).toFixed(1))} x residual`;
      const gain = endsPass ? this.rule.meanGain() : null;
      rounds.end({
        ...report,
        samples: steps * this.#init.config.batchSize,
        lookahead,
        gain,
        skew: this.fairness.skew,
        disagreedAtFirst: this.fairness.detector.disagreedAtFirst,
      });
      this.flusher.addSteps();
    }
    return endsPass ? this.rule.takeEnergy() : null;
  }

  /** Begins the planned sync, and passes the current state of the swarm to the learning rule. */
  #begin({ steps, scaling, hasJumped = () => false }: UploadedSteps): void {
    const { engine, host } = this.#components;
    const { rounds } = engine;
    this.partition = this.#syncs.next;
    if (this.partition === null) this.#adoptions = host.adoptions;
    this.rule.beginSync({
      range: this.range,
      members: this.schedule.publishers,
      effectivePeers: effectivePeers(this.schedule.publishers, this.fairness.speeds),
      soloFactor: this.schedule.soloFactor,
      weight: this.amplification.apply(this.fairness.weight(scaling)),
      rate: rounds.plan.rate! * rounds.plan.passRounds,
      conflict: this.fairness.conflict,
      oscillation: this.fairness.oscillation(rounds.plan),
      receivedPasses: host.receivedPasses,
      inFlight: this.#inFlight(steps),
      isStalled: engine.uplink.isHoldingBack(rounds.plan),
      finalOthers: this.#finalOthers,
      historyOf: (block) => ({
        isJump: hasJumped(block),
        isFirst: !this.cursor.hasSynced(block),
        holdsEdit: this.flusher.hasJump(block),
      }),
    });
  }

  /**
   * Splits a partition into updates. Only the last update carries the new sample count, which tells receivers that the
   * round is complete.
   */
  #partsOf({ index, count }: Pick<Partition, 'index' | 'count'>, samples: number): UpdatePart[] {
    const updates = Math.ceil(this.#init.config.exchange.partitions / count);
    return Array.from({ length: updates }, (_, part) => ({
      partition: index * updates + part,
      partitions: count * updates,
      samples: part === updates - 1 ? samples : this.#publishedSamples,
    }));
  }

  async #flush(piece: Piece, rate: number, isMerge: boolean): Promise<number> {
    const { bytes } = await this.#send([{ ...piece, samples: this.#publishedSamples }], {
      rate,
      isStreamed: false,
      isMerge,
    });
    this.#components.engine.uplink.spend(bytes);
    await this.#betweenUpdates();
    return bytes;
  }

  async #betweenUpdates(): Promise<void> {
    const { engine, pause } = this.#components;
    await pause();
    if (engine.rounds.hasUnapplied) await engine.rounds.absorb();
  }

  #followSchedule(): void {
    const { engine, weights, progress } = this.#components;
    const { schedule } = this;
    const { localSteps, passRounds } = engine.rounds.plan;
    const wasPrivate = schedule.isPrivate;
    const now = progress();
    const { ceiling } = engine.planner;
    schedule.update(now, { passSteps: ceiling.withoutCeiling(localSteps * passRounds), skew: this.fairness.skew });
    ceiling.density = schedule.trainedDensity(now);
    weights.phase = schedule;
    if (!wasPrivate || schedule.isPrivate) return;
    weights.accumulator.scaleResidual(schedule.fineTuningShare);
    // Publish the share as a weight edit. Otherwise it would decay, and the last sync would divide it among the peers again.
    if (schedule.fineTuningShare > 0) this.flusher.addJump({ low: 0, high: this.#init.layout.size });
  }

  /**
   * Estimates the fraction of the other peers' latest round that is still in flight. Returns 0 for a streaming loop,
   * which collects updates as they arrive.
   */
  #inFlight(steps: number): number {
    const { rounds, node, uplink } = this.#components.engine;
    const { passRounds, waits, rate = 0 } = rounds.plan;
    if (passRounds > 1 || waits || uplink.isHoldingBack(rounds.plan) || rate < MIN_DENSE_RATE) return 0;
    const roundSamples = steps * this.#init.config.batchSize;
    const lags = node.members.trainers().map(({ samples }) => 1 + (node.metrics.swarm.own - samples) / roundSamples);
    return lags.reduce((sum, lag) => sum + Math.max(0, Math.min(1, lag)), 0) / lags.length || 0;
  }
}
