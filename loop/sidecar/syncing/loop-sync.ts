import type { StepScaling } from '../../../peer/accumulator/step-scaling.ts';
import type { EntrySums } from '../../../peer/accumulator/update-queue.ts';
import type { Accumulator } from '../../../peer/accumulator/vectors/accumulator.ts';
import type { ChunkChange } from '../../../peer/accumulator/vectors/chunk-change.ts';
import type { Collected } from '../../../peer/accumulator/vectors/collect-entries.ts';
import type { Destination } from '../../../peer/accumulator/vectors/hand-out.ts';
import { CHUNK_VALUES, type ReplicaWeights } from '../../../peer/accumulator/vectors/replica-weights.ts';
import type { Engine } from '../../../peer/engine/engine.ts';
import type { NextSync, PartitionSync, RoundReport } from '../../../peer/sync/partition-sync.ts';
import type { LearningRule } from '../../../peer/sync/rule/learning-rule.ts';
import { regrows } from '../../../src/compression/schedule.ts';
import { Scratch } from '../../../src/kernels/job-pool.ts';
import { chunksOf, intersects, type Range } from '../../../src/sum/delta.ts';
import { type TensorLayout, tensorIndexAt, tensorSlices } from '../../../src/sum/tensor-layout.ts';
import { type SlicedTask, timed } from '../../../src/support/sliced-task.ts';
import type { Clock } from '../../../src/system/clock.ts';
import type { FinalAverage } from '../finishing/final-average.ts';
import { JumpDetector } from '../guards/jump-detector.ts';
import type { LoopProbe } from '../guards/loop-probe.ts';
import type { PaceWarnings } from '../guards/pace-warnings.ts';
import { RateGrowth } from '../guards/rate-growth.ts';
import type { StepMonitor } from '../guards/step-monitor.ts';
import type { LoopStatusBoard } from '../loop-status.ts';
import type { ModelTensor } from '../model-layout.ts';
import type { LoopState } from '../storage/loop-state.ts';
import type { LoopCompression } from './loop-compression.ts';
import type { LoopPriority } from './loop-priority.ts';
import { SyncTimer } from './sync-timer.ts';

/** An accelerator works behind its host, so the next sync has to begin before the host has the result of the last. */
const ACCELERATED_DEPTH = 2;
/** The first passes cover all rows of sparse tables, and so does one in `every`, to find the edits that a client cannot see. */
const DENSE_PASSES = { first: 2, every: 16 };

/** For tensors with sparse gradients, by index, the only rows that have changed. */
export type ChangedRows = ReadonlyMap<number, Int32Array>;

/** Returns the number of syncs that a loop may have in flight. */
export function syncDepthOf(isAccelerated: boolean): number {
  return isAccelerated ? ACCELERATED_DEPTH : 1;
}

export interface LoopSyncComponents {
  readonly engine: Engine;
  readonly accumulator: Accumulator;
  readonly clock: Clock;
  readonly partitions: PartitionSync;
  /** Whether the loop's weights are on an accelerator. */
  readonly isAccelerated: boolean;
  readonly weights: ReplicaWeights;
  readonly monitor: StepMonitor;
  /** Null if peers trust each other. */
  readonly probe: LoopProbe | null;
  readonly priority: LoopPriority;
  readonly status: LoopStatusBoard;
  readonly average: FinalAverage;
  readonly warnings: PaceWarnings;
  /** Null unless this peer compresses its replica. */
  readonly compression: LoopCompression | null;
  /** Null without a state folder. */
  readonly state: LoopState | null;
  /** Returns the CPU time of the process. */
  readonly cpuMs?: (() => number) | undefined;
  /** Reports the failure of a task that runs in the background. */
  readonly supervise: (task: Promise<unknown>) => void;
}

/** What the loop reports about the steps in a sync. */
export interface SyncedSteps {
  readonly steps: number;
  readonly optimizer: StepScaling;
  /** Entries of the gradient of the loop's first step, if the client can read them. Otherwise empty. */
  readonly gradient: readonly number[];
  /** If the loop trains on while its chunks are transferred, the time for which it was blocked since its last report. */
  readonly blockedMs?: number | undefined;
  /** The part of that time in which it waited for the sidecar. */
  readonly waitedMs?: number | undefined;
}

export interface SyncPlan extends NextSync {
  /** A loop that trains on during a sync waits for it after this many steps. */
  readonly patience: number;
  /** Whether the partition may be limited to its `ChangedRows`. */
  readonly allowsRows: boolean;
  /** Whether the loop should report weights that it has loaded. See `LoadedWeights`. */
  readonly allowsLoads: boolean;
  /** The steps in which the loop syncs all partitions once. */
  readonly passSteps: number;
}

/**
 * Runs a `PartitionSync` for the user's loop. It adds what a loop in another process needs: guards against
 * bad steps, detection of edits, and timing.
 */
export class LoopSync {
  readonly rule: LearningRule;
  readonly timer: SyncTimer;
  readonly rate = new RateGrowth();
  /** The latest loss that the loop has logged, for the progress events. */
  loss = 0;
  readonly #components: LoopSyncComponents;
  readonly #parameters: number;
  readonly #layout: TensorLayout;
  readonly #jumps: JumpDetector;
  readonly #corrected: Scratch;
  readonly #partitions: PartitionSync;
  /** The kind of optimizer that took the latest steps. */
  #optimizer: StepScaling = 'linear';
  /** The number of steps in the last upload of the run, once the loop has announced it. */
  #lastSteps: number | null = null;
  /** The jumps in the current sync. */
  #newJumps: Range[] = [];
  #beginsAtStart = false;
  #isFirstSync = true;
  #passes = 0;
  #hasChanged = false;

  constructor(components: LoopSyncComponents, layout: TensorLayout<ModelTensor>) {
    this.#components = components;
    this.#parameters = layout.size;
    this.#layout = layout;
    const { counters } = components.engine.node.metrics;
    this.timer = new SyncTimer(components.clock, (ms) => counters.blocked(ms));
    this.#corrected = new Scratch(components.weights.pool);
    this.#jumps = new JumpDetector(layout);
    this.#partitions = components.partitions;
    this.rule = components.partitions.rule;
  }

  get plan(): SyncPlan {
    const { engine, isAccelerated, status, weights, probe } = this.#components;
    const { rounds, planner } = engine;
    const { localSteps, passRounds } = rounds.plan;
    // Non-IID shards need the planned passes. On the CPU, so do tables and a run of known length. Any other loop waits
    // only once a partition is due again.
    const isPunctual =
      planner.needsPlannedPasses || (!isAccelerated && (planner.trainsTables || status.schedule !== null));
    return {
      ...this.#partitions.next,
      allowsRows:
        weights.compressor === null && this.#passes >= DENSE_PASSES.first && this.#passes % DENSE_PASSES.every !== 0,
      // A compressed replica differs from the shared weights for good, and an untrusted peer may not replace them.
      allowsLoads: weights.compressor === null && probe === null && engine.node.split.contributing() > 1,
      passSteps: localSteps * passRounds,
      patience: localSteps * (isPunctual ? syncDepthOf(isAccelerated) : passRounds),
    };
  }

  /** See `PartitionSync.isUncorrected`. */
  get isUncorrected(): boolean {
    return this.#partitions.isUncorrected && !this.#components.status.splitsData;
  }

  /** See `Fairness.skew`. */
  get skew(): number {
    return this.#partitions.fairness.skew;
  }

  /** Plans the first sync. */
  begin(): void {
    this.#partitions.planFirst();
  }

  /**
   * Makes the first download return the initial weights, even if a faster peer has published already. The first
   * gradients of all peers are then comparable.
   */
  beginAtStart(): void {
    this.#beginsAtStart = true;
  }

  /**
   * Hands out received entries from a position on. See `ReplicaWeights.collect`.
   *
   * @param isEarly Whether the loop may take the next partition's snapshot before it adds them. They then skip that
   *   partition, which gets them with its correction.
   */
  *collect(into: EntrySums, from: number, isEarly: boolean): SlicedTask<Collected> {
    const { weights, priority, engine, clock } = this.#components;
    const { localSteps, collectSteps = localSteps } = engine.rounds.plan;
    const skipped = (isEarly && this.#partitions.next.partition) || { low: from, high: from };
    const after = { low: Math.max(from, skipped.high), high: this.#parameters };
    const collecting = weights.collect(into, [{ low: from, high: skipped.low }, after]);
    const collected = yield* timed(collecting, clock, (ms) => engine.rounds.coded(ms));
    // No sync may follow that would end the loop's priority.
    if (collected.next === null && (isEarly || collectSteps < localSteps)) priority.release();
    else priority.extend();
    return collected;
  }

  /**
   * Takes the loop's weights of the sync, or a chunk of them, and leaves them unchanged. Throws TRAINING_DIVERGED.
   *
   * @param stepSize See `StepMonitor.beginSync`. It is read with the first chunk.
   * @param steps The steps since the last sync. They exceed those of the plan if the sidecar has fallen behind.
   */
  upload(
    values: Float32Array,
    offset: number,
    stepSize: number | null,
    steps = this.plan.steps,
    rows: ChangedRows = new Map(),
  ): SlicedTask {
    if (offset === (this.#partitions.next.partition?.low ?? 0)) this.#beginSync(stepSize);
    const range = { low: offset, high: offset + values.length };
    const chunks = (rows.size === 0 ? [range] : [...tensorSlices(this.#layout, range)]).flatMap((each) =>
      chunksOf(each, CHUNK_VALUES),
    );
    return this.#transferring(this.#upload(values, chunks, steps, rows));
  }

  /** Publishes the uploaded weights, and returns whether their steps were discarded instead. Throws TRAINING_DIVERGED. */
  async commit(synced: SyncedSteps): Promise<boolean> {
    const { engine, priority, probe, monitor, status, warnings, compression, state, cpuMs, supervise } =
      this.#components;
    if (state !== null) state.isFinished = false;
    if (cpuMs) engine.planner.streamCosts.worked(engine.node.metrics.counters.codecMs, cpuMs());
    const { report, isDiscarded } = this.#endUpload(synced);
    // If the first partition is frozen, the guard would otherwise wait for up to a pass to see a step.
    const needsBaseline = this.#isFirstSync && this.#partitions.partition !== null && monitor.lacksBaseline;
    this.#isFirstSync = false;
    priority.release();
    // The other partitions still hold the discarded steps, and their momentum is easier to follow in the whole model.
    const committing = this.#partitions.commit(report, isDiscarded || needsBaseline);
    // The update may turn out to have diverged, which `Sidecar.leave` has to know.
    supervise(committing);
    const committed = await committing;
    this.timer.published(committed.encodingMs);
    this.#endSync(synced, committed.passEnergy);
    probe?.onSync(synced.steps, this.loss, committed);
    // A private replica publishes nothing, so it cannot take over the model.
    if (!this.#partitions.schedule.isPrivate && !status.splitsData) {
      const conditions = { absences: engine.absences, passSteps: this.plan.passSteps, isRunOver: status.isDone };
      monitor.finishedSite.advance(synced.steps, conditions);
    }
    status.advance(synced.steps);
    warnings.check(synced.steps);
    if (compression !== null) supervise(compression.afterSync(this.#partitions.range));
    // After a sync of the whole model, the plan may be to wait briefly for the other peers' updates.
    if (this.#partitions.partition === null) this.timer.waited(await engine.rounds.wait());
    return isDiscarded;
  }

  /** Writes the weights to train on next, or a chunk of them. */
  *download(destination: Destination, offset: number): SlicedTask {
    const range = { low: offset, high: offset + destination.values.length };
    this.#components.priority.extend();
    if (this.#beginsAtStart && !this.timer.hasBegun) this.#components.weights.handOutStart(range, destination);
    else yield* this.#transferring(this.#partitions.download(range, destination));
    this.#endChunk(range.high);
  }

  /** Runs a task of this class, for which the loop is waiting. */
  run<T>(task: SlicedTask<T>): Promise<T> {
    return this.#components.priority.run(task);
  }

  /** Announces that the next upload is the last one, and contains this many counted steps. */
  beginLast(steps: number): void {
    this.#jumps.beginLast();
    this.#lastSteps = steps;
    const { status, compression, engine } = this.#components;
    compression?.beginLast(engine.node.members.live().length === 0);
    this.#partitions.planLast({ lastSteps: steps, isRunOver: status.isDone || status.schedule !== null });
  }

  /** Counts the steps of the last upload. The closing passes then publish it. Throws CONFIG_INVALID. */
  commitLast(): void {
    const { node, rounds } = this.#components.engine;
    this.#partitions.stop();
    const hadBaseline = this.#jumps.hasBaseline;
    const hasSteps = this.#lastSteps !== 0 || this.#partitions.cursor.stepsSince(this.#partitions.range) > 0;
    const synced = { steps: this.#lastSteps ?? 0, optimizer: this.#optimizer, gradient: [] };
    this.#endSync(synced, this.#partitions.count(this.#endUpload(synced).report));
    const hasStreamed = rounds.plan.passRounds > 1 && node.metrics.counters.rounds > 1;
    if (this.#hasChanged && !this.#jumps.hasClassifiedFirst && !hasStreamed)
      this.#partitions.flusher.addJump({ low: 0, high: this.#parameters });
    if ([...node.members.all()].length === 0) return;
    const { accumulator, status } = this.#components;
    const { mistakes } = status;
    if (!hasSteps && !hadBaseline && this.#jumps.hasBaseline) mistakes.onUncountedChange();
    else if (!this.#hasChanged && this.#beginsAtStart) mistakes.onUnchanged(accumulator.isSumWithin(0));
  }

  /** Lets the guard judge the upload that has ended. Throws TRAINING_DIVERGED. */
  #endUpload({ steps, optimizer, gradient, blockedMs, waitedMs = 0 }: SyncedSteps): {
    report: RoundReport;
    isDiscarded: boolean;
  } {
    const { engine, status, monitor } = this.#components;
    const { isDiscarded, problem: discarded } = monitor.endSync(this.#partitions.partition === null);
    if (blockedMs !== undefined) this.timer.overlapped(blockedMs, waitedMs);
    this.#optimizer = optimizer;
    status.mistakes.endSync(gradient, optimizer === 'adaptive', steps);
    if (steps === 0 && discarded !== undefined) engine.node.reporter.discarded(engine.node.shard.number, discarded);
    return {
      report: { ...this.timer.times, localSteps: steps, loss: this.loss, ...(discarded && { discarded }) },
      isDiscarded,
    };
  }

  #endSync({ steps }: SyncedSteps, passEnergy: number | null): void {
    const { engine, supervise } = this.#components;
    if (passEnergy !== null) this.#endPass(passEnergy);
    if (steps > 0) supervise(engine.checkpoints.saveIfDue());
  }

  #endPass(energy: number): void {
    const { status } = this.#components;
    this.#passes++;
    // The steps of SGD shrink with its gradient, which is no fault.
    const ratio = this.#optimizer === 'adaptive' ? this.#partitions.fairness.detector.energyRatio : Number.NaN;
    status.schedule?.endPass({ energy, ratio });
    if (this.#jumps.endSync()) this.#partitions.flusher.addJump({ low: 0, high: this.#parameters });
  }

  #beginSync(stepSize: number | null): void {
    this.#newJumps = [];
    this.timer.begin();
    const growth = this.rate.take();
    this.#jumps.expectGrowth(growth);
    this.#components.monitor.beginSync(stepSize, growth);
  }

  #transferring(task: SlicedTask): SlicedTask {
    return timed(task, this.#components.clock, (ms) => {
      this.timer.copied(ms);
      this.#components.priority.extend();
    });
  }

  *#upload(uploaded: Float32Array, chunks: readonly Range[], syncedSteps: number, rows: ChangedRows): SlicedTask {
    const offset = chunks[0]!.low;
    const { weights, monitor } = this.#components;
    const { compressor, phase } = weights;
    const freezesPruned =
      compressor !== null && !weights.keepsLast && (phase.isMixed || !regrows(compressor.plan.density));
    let values = freezesPruned ? this.#corrected.take(uploaded.length) : uploaded;
    if (freezesPruned) yield* weights.copyWithoutPrunedSteps(uploaded, offset, values);
    for (const chunk of chunks) {
      const change = () => weights.changeTo(values.subarray(chunk.low - offset, chunk.high - offset), chunk.low);
      const steps = this.#partitions.cursor.stepsSince(chunk) + (this.#lastSteps ?? syncedSteps);
      this.#hasChanged ||= !change().isZero;
      // An edit just before the end is no step.
      if (!monitor.accepts(change(), this.#lastSteps === 0 ? 0 : steps)) {
        if (values === uploaded) values = this.#copyOf(uploaded);
        monitor.correct(change());
      }
      if (!rows.has(tensorIndexAt(this.#layout, chunk.low))) this.#inspect(change(), steps);
      yield;
    }
    const hasJumped = (block: Range) => this.#newJumps.some((jump) => intersects(jump, block));
    const steps = this.#lastSteps ?? syncedSteps;
    yield* this.#partitions.upload(values, offset, { steps, scaling: this.#optimizer, rows, hasJumped });
  }

  /** The client's stage has to keep its snapshot, because the correction is relative to that. */
  #copyOf(uploaded: Float32Array): Float32Array {
    const copy = this.#corrected.take(uploaded.length);
    copy.set(uploaded);
    return copy;
  }

  /** Sketches the first step, and records the jumps in a chunk. */
  #inspect(change: ChunkChange, steps: number): void {
    const { status, average } = this.#components;
    status.mistakes.sketch.addStep(change);
    for (const jump of this.#jumps.jumpsIn(change, steps)) {
      this.#newJumps.push(jump);
      if (this.#lastSteps === null) this.#partitions.flusher.addJump(jump);
      else if (!this.#partitions.schedule.isPrivate) average.add(jump);
    }
  }

  #endChunk(end: number): void {
    if (end < this.#partitions.range.high) return;
    const copyMs = this.timer.takeCopyMs();
    if (this.timer.hasBegun) this.#components.engine.rounds.copied(copyMs, this.#partitions.partition?.count ?? 1);
    this.#components.priority.release();
    this.timer.end(copyMs);
  }
}
