import type { Network } from '../../protocols/network.ts';
import type { Status } from '../../protocols/status/messages.ts';
import { MIN_DENSE_RATE } from '../../src/codecs/rate-encoder.ts';
import type { Range } from '../../src/sum/delta.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import type { Clock } from '../../src/support/clock.ts';
import type { Engine } from '../engine/engine.ts';
import type { RoundConditions, TrainedRound } from '../replica/replica-host.ts';
import type { StepScaling } from '../replica/step-scaling.ts';
import { ConflictBoard } from './conflict-board.ts';
import { effectivePeers } from './effective-peers.ts';
import type { Ending, LoopFairnessInit } from './loop-fairness.ts';
import { LoopFairness } from './loop-fairness.ts';
import type { LoopWeights } from './loop-weights.ts';
import type { Partition } from './partition-cursor.ts';
import { PartitionCursor } from './partition-cursor.ts';
import type { ReplicaProgress } from './replica-schedule.ts';
import { ReplicaSchedule } from './replica-schedule.ts';
import { LearningRule } from './rule/learning-rule.ts';
import type { StreamedReplica } from './streamed-replica.ts';
import { SyncQueue } from './sync-queue.ts';
import type { SyncedTensor } from './synced-tensor.ts';
import { ControlVariates } from './variates/control-variates.ts';

/** Mixed shards may look different for a few passes, but not this much for this many steps. */
const LASTING_CONFLICT = { level: 0.5, steps: 64 };

export interface PartitionSyncComponents {
  readonly network: Network;
  readonly clock: Clock;
  readonly engine: Engine;
  readonly replica: StreamedReplica;
  readonly weights: LoopWeights;
  /** Only a peer that compresses its replica is asked for this. */
  readonly progress: () => ReplicaProgress;
  /** Reports the failure of a task that runs in the background. */
  readonly supervise: (task: Promise<void>) => void;
}

export interface PartitionSyncInit extends LoopFairnessInit {
  readonly layout: TensorLayout<SyncedTensor>;
  /** The number of syncs that may be in flight. */
  readonly depth: number;
}

/** When and how the loop should sync next. */
export interface NextSync {
  readonly steps: number;
  /** The only range to upload and download, after collecting the received updates. Null for the whole model. */
  readonly partition: Range | null;
  /** With a partition, the loop also collects the received updates at this interval of steps before the sync. */
  readonly collectSteps: number;
  /** The partitions of the following syncs, if those may begin before this one has ended. */
  readonly later: readonly Range[];
}

/** What a loop reports about the steps of a round. */
export type RoundReport = Omit<TrainedRound, 'published' | 'samples' | 'lookahead' | 'codecMs' | 'skew' | 'drifts'>;

/**
 * The default exchange, for any loop that keeps its own weights. A sync calls `begin`, uploads its range to the `rule`,
 * calls `advance`, `endRound`, `publish` and `planNext`, and then has the rule hand out the range's next weights.
 */
export class PartitionSync {
  readonly rule: LearningRule;
  readonly conflicts: ConflictBoard;
  readonly fairness: LoopFairness;
  readonly schedule: ReplicaSchedule;
  /** Null unless peers trust each other, because nothing would bound or test their announcements. */
  readonly variates: ControlVariates | null;
  readonly cursor: PartitionCursor;
  /** The partition of the current or last sync. Null stands for the whole model. */
  partition: Partition | null = null;
  readonly #components: PartitionSyncComponents;
  readonly #init: PartitionSyncInit;
  readonly #syncs: SyncQueue;
  /** The number of adopted snapshots when all weights were last handed out. */
  #adoptions = 0;
  /** See `SyncConditions`. */
  #finalOthers: number | null = null;
  #isFirstPass = true;
  #uncorrectedSteps = 0;

  /** Registers a protocol handler, so it must be called before the network starts. */
  constructor(components: PartitionSyncComponents, init: PartitionSyncInit) {
    const { engine, weights, replica } = components;
    const { node } = engine;
    const { layout, config } = init;
    const conflicts = new ConflictBoard(node);
    const isCommon = (position: number) => this.rule.isCommon(position);
    this.#components = components;
    this.#init = init;
    this.rule = new LearningRule(layout, weights);
    this.conflicts = conflicts;
    this.schedule = new ReplicaSchedule(node);
    this.variates =
      config.maxUpdateNorm === null ? new ControlVariates({ ...components, conflicts, isCommon }, layout) : null;
    this.fairness = new LoopFairness({ node, conflicts, variates: this.variates }, init);
    this.cursor = new PartitionCursor(layout.size);
    this.#syncs = new SyncQueue(this.cursor);
    replica.adder.gridsIn = (range) => this.rule.gridsIn(range);
    replica.onCoded = (ms) => engine.rounds.coded(ms);
    replica.core.onPublished = (delta) => {
      this.fairness.detector.published(delta);
      if (node.split.contributing() > 1) this.rule.published(delta);
    };
    replica.core.onReceived = (delta) => {
      this.fairness.detector.received(delta);
      this.rule.received(delta);
      if (engine.rounds.plan.passRounds > 1) weights.queue.add(delta);
    };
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

  /** Whether the shards differ, but the loop's gradients are out of reach, or the peers do not trust each other. */
  get isUncorrected(): boolean {
    return this.#uncorrectedSteps >= LASTING_CONFLICT.steps;
  }

  /** Plans the first sync. The loop has to download all weights next. */
  planFirst(): RoundConditions {
    this.#adoptions = this.#components.replica.core.adoptions;
    return this.planNext(false);
  }

  planNext(needsWholeModel: boolean): RoundConditions {
    const { engine, replica } = this.#components;
    const { config, depth } = this.#init;
    const conditions = engine.rounds.begin();
    if (this.schedule.size !== null) this.#followSchedule();
    // After a snapshot, all weights have changed.
    const isWhole = needsWholeModel || replica.core.adoptions !== this.#adoptions;
    const partitions = isWhole ? 1 : engine.rounds.plan.passRounds;
    this.#syncs.advance({ partitions, depth, phase: (engine.node.shard.number / config.peers) % 1 });
    return conditions;
  }

  /** Replaces the planned syncs with one of the whole model. */
  planWholeModel(): void {
    this.#syncs.clear();
  }

  /** Plans the last sync of the run, which leaves this peer's share of the final model in the residual. */
  planLast(ending: Omit<Ending, 'roundSteps'>): void {
    const roundSteps = this.#components.engine.rounds.plan.localSteps;
    this.#finalOthers = this.fairness.weightOfOthers({ ...ending, roundSteps });
    this.planWholeModel();
  }

  /** Call after the last upload. The records of the updates would take a third of the time of the closing passes. */
  stopRecording(): void {
    const { core, adder } = this.#components.replica;
    adder.gridsIn = () => [];
    core.onPublished = core.onReceived = () => {};
  }

  /**
   * Begins the planned sync.
   *
   * @param steps The steps since the last sync.
   * @param hasJumped Returns whether an uploaded block holds an edit of the weights.
   */
  begin(steps: number, scaling: StepScaling, hasJumped: (block: Range) => boolean = () => false): void {
    const { engine, replica } = this.#components;
    const { rounds } = engine;
    this.partition = this.#syncs.next;
    if (this.partition === null) this.#adoptions = replica.core.adoptions;
    this.rule.beginSync({
      range: this.range,
      members: this.schedule.publishers,
      effectivePeers: effectivePeers(this.schedule.publishers, this.fairness.speeds),
      soloFactor: this.schedule.soloFactor,
      weight: this.fairness.weight(scaling),
      scaling,
      rate: rounds.plan.rate! * rounds.plan.passRounds,
      takenSteps: engine.steps + steps,
      conflict: this.fairness.conflict,
      swing: this.fairness.swing(rounds.plan),
      receivedPasses: replica.receivedPasses,
      inFlight: this.#inFlight(steps),
      isStalled: rounds.isStalled,
      finalOthers: this.#finalOthers,
      historyOf: (block) => ({
        steps: this.cursor.stepsSince(block) + steps,
        isJump: hasJumped(block),
        isFirst: !this.cursor.hasSynced(block),
        holdsEdit: rounds.hasJump(block),
      }),
    });
  }

  /** Records the upload. If it ends a pass, returns the energy of the changes in that pass, and otherwise null. */
  advance(steps: number): number | null {
    const endsPass = this.cursor.advance(this.range, steps);
    if (this.partition !== null) this.fairness.advance(steps);
    const lacksVariates = (this.variates?.lacksGradients ?? true) && this.conflicts.mean >= LASTING_CONFLICT.level;
    this.#uncorrectedSteps = lacksVariates ? this.#uncorrectedSteps + steps : 0;
    // A loop with short steps does not wait for its first pass, which may then take a third of the run.
    if (endsPass || this.#isFirstPass) this.#components.engine.planner.trainsTables = this.rule.trainsTables;
    if (!endsPass) return null;
    this.#isFirstPass = false;
    this.fairness.endPass((position) => this.rule.isCommon(position), this.schedule.areDistinct);
    return this.rule.takeEnergy();
  }

  /** Counts the steps of the sync. */
  endRound(report: RoundReport): void {
    const lookahead = `${Number(this.rule.lookaheadAt(this.range.low).toFixed(1))} x residual`;
    const samples = report.localSteps * this.#init.config.batchSize;
    this.#components.engine.rounds.end({
      ...report,
      samples,
      lookahead,
      codecMs: 0,
      drifts: [],
      skew: this.fairness.skew,
    });
  }

  /** Publishes the synced range, and returns the time that its encoding took. Throws TRAINING_DIVERGED. */
  publish(): Promise<number> {
    return this.#components.engine.rounds.stream(this.partition ?? { index: 0, count: 1 });
  }

  /** Records the time that the upload and the download of the sync have taken. */
  copied(ms: number): void {
    const { node, planner } = this.#components.engine;
    node.metrics.counters.codecMs += ms;
    planner.streamCosts.copied(ms, 1 / (this.partition?.count ?? 1));
  }

  #followSchedule(): void {
    const { engine, replica, weights, progress } = this.#components;
    const { schedule } = this;
    const { localSteps, passRounds } = engine.rounds.plan;
    const wasPrivate = schedule.isPrivate;
    schedule.update(progress(), { passSteps: localSteps * passRounds, skew: this.fairness.skew });
    replica.isPrivate = schedule.isPrivate;
    weights.phase = schedule;
    if (wasPrivate && !schedule.isPrivate) weights.scaleResidual(schedule.fineTuningShare);
  }

  /** See `SyncConditions`. A streaming loop collects updates as they arrive, so it misses none for long. */
  #inFlight(steps: number): number {
    const { rounds, node } = this.#components.engine;
    const { passRounds, waits, rate = 0 } = rounds.plan;
    if (passRounds > 1 || waits || rounds.isStalled || rate < MIN_DENSE_RATE) return 0;
    const roundSamples = steps * this.#init.config.batchSize;
    const lags = node.members.trainers().map(({ samples }) => 1 + (node.metrics.swarm.own - samples) / roundSamples);
    return lags.reduce((sum, lag) => sum + Math.max(0, Math.min(1, lag)), 0) / lags.length || 0;
  }
}
