import { regrows } from '../../../src/compression/schedule.ts';
import type { Range } from '../../../src/sum/delta.ts';
import type { TensorLayout } from '../../../src/sum/tensor-layout.ts';
import type { Clock } from '../../../src/support/clock.ts';
import type { Engine } from '../../engine/engine.ts';
import type { StepScaling } from '../../replica/step-scaling.ts';
import { type Collected, isSame, type LoopWeights } from '../../sync/loop-weights.ts';
import type { NextSync, PartitionSync } from '../../sync/partition-sync.ts';
import type { LearningRule } from '../../sync/rule/learning-rule.ts';
import type { FinalAverage } from '../finishing/final-average.ts';
import { JumpDetector } from '../guards/jump-detector.ts';
import type { LoopProbe } from '../guards/loop-probe.ts';
import type { StepMonitor } from '../guards/step-monitor.ts';
import type { LoopStatusBoard } from '../loop-status.ts';
import type { ModelTensor } from '../model-layout.ts';
import type { LoopPriority } from './loop-priority.ts';
import { SyncTimer } from './sync-timer.ts';

/** An accelerator works behind its host, so the next sync has to begin before the host has the result of the last. */
const ACCELERATED_DEPTH = 2;

/** Returns the number of syncs that a loop may have in flight. */
export function syncDepthOf(isAccelerated: boolean): number {
  return isAccelerated ? ACCELERATED_DEPTH : 1;
}

export interface LoopSyncComponents {
  readonly engine: Engine;
  readonly clock: Clock;
  readonly partitions: PartitionSync;
  /** Whether the loop's weights are on an accelerator. */
  readonly isAccelerated: boolean;
  readonly weights: LoopWeights;
  readonly monitor: StepMonitor;
  /** Null if peers trust each other. */
  readonly probe: LoopProbe | null;
  readonly priority: LoopPriority;
  readonly status: LoopStatusBoard;
  readonly average: FinalAverage;
  /** Reports the failure of a task that runs in the background. */
  readonly supervise: (task: Promise<void>) => void;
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
}

/**
 * Runs a `PartitionSync` for the user's loop, chunk by chunk. It adds what a loop in another process needs: guards against
 * bad steps, detection of edits, and timing.
 */
export class LoopSync {
  readonly rule: LearningRule;
  readonly timer: SyncTimer;
  readonly #components: LoopSyncComponents;
  readonly #parameters: number;
  readonly #jumps: JumpDetector;
  readonly #partitions: PartitionSync;
  /** The kind of optimizer that took the latest steps. */
  #optimizer: StepScaling = 'linear';
  /** The number of steps in the last upload of the run, once the loop has announced it. */
  #lastSteps: number | null = null;
  /** The jumps in the current sync. */
  #newJumps: Range[] = [];
  #beginsAtStart = false;
  #isFirstSync = true;
  #hasChanged = false;

  constructor(components: LoopSyncComponents, layout: TensorLayout<ModelTensor>) {
    this.#components = components;
    this.#parameters = layout.size;
    const { counters } = components.engine.node.metrics;
    this.timer = new SyncTimer(components.clock, (ms) => counters.blocked(ms));
    this.#jumps = new JumpDetector(layout);
    this.#partitions = components.partitions;
    this.rule = components.partitions.rule;
  }

  get plan(): SyncPlan {
    const { rounds, planner } = this.#components.engine;
    const { localSteps, passRounds } = rounds.plan;
    const { isAccelerated, status } = this.#components;
    // Non-IID shards need the planned passes. On the CPU, so do tables and a run of known length. Any other loop waits
    // only once a partition is due again.
    const isPunctual =
      planner.needsPlannedPasses || (!isAccelerated && (planner.trainsTables || status.schedule !== null));
    return {
      ...this.#partitions.next,
      patience: localSteps * (isPunctual ? syncDepthOf(isAccelerated) : passRounds),
    };
  }

  /** See `PartitionSync.isUncorrected`. */
  get isUncorrected(): boolean {
    return this.#partitions.isUncorrected;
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
   * Hands out received entries from a position on. See `LoopWeights.collect`.
   *
   * @param isEarly Whether the loop may take the next partition's snapshot before it adds them. They then skip that
   *   partition, which gets them with its correction.
   */
  collect(chunk: Float32Array, from: number, isEarly: boolean): Collected {
    const { weights, priority, engine, clock } = this.#components;
    const { localSteps, collectSteps = localSteps } = engine.rounds.plan;
    const startMs = clock.nowMs();
    const skipped = (isEarly && this.#partitions.next.partition) || { low: from, high: from };
    const after = { low: Math.max(from, skipped.high), high: this.#parameters };
    const collected = weights.collect(chunk, [{ low: from, high: skipped.low }, after]);
    engine.rounds.coded(clock.nowMs() - startMs);
    // No sync may follow that would end the loop's priority.
    if (collected.next === null && (isEarly || collectSteps < localSteps)) priority.release();
    else priority.extend();
    return collected;
  }

  /**
   * Takes a chunk of the loop's weights. Throws TRAINING_DIVERGED.
   *
   * @param stepSize See `StepMonitor.beginSync`. It is read with the first chunk.
   * @param steps The steps since the last sync. They exceed those of the plan if the sidecar has fallen behind.
   */
  upload(values: Float32Array, offset: number, stepSize: number | null, steps = this.plan.steps): void {
    const { engine, priority, average } = this.#components;
    priority.extend();
    if (offset === (this.#partitions.next.partition?.low ?? 0)) this.#beginSync(stepSize, steps);
    for (const jump of this.#inspect(values, offset, steps)) {
      this.#newJumps.push(jump);
      if (this.#lastSteps === null) engine.rounds.addJump(jump);
      else if (!this.#partitions.schedule.isPrivate) average.add(jump);
    }
    this.rule.upload(values, offset);
  }

  /** Returns a chunk of the weights to train on next. */
  download(offset: number, count: number): Float32Array {
    const { weights, priority } = this.#components;
    priority.extend();
    const isStart = this.#beginsAtStart && !this.timer.hasBegun;
    if (isStart) weights.handOutStart(offset, count);
    else this.rule.handOut(offset, count);
    this.#endChunk(offset + count);
    return weights.handedOut(offset, count);
  }

  /** Announces that the next upload is the last one, and contains this many counted steps. */
  beginLast(steps: number): void {
    this.#jumps.beginLast();
    this.#lastSteps = steps;
    const { status } = this.#components;
    this.#partitions.planLast({ lastSteps: steps, isRunOver: status.isDone || status.schedule !== null });
  }

  /** Concludes the last upload. */
  commitLast(loss: number): void {
    const { node, rounds } = this.#components.engine;
    this.#partitions.stopRecording();
    const hadBaseline = this.#jumps.hasBaseline;
    const hasSteps = this.#lastSteps !== 0 || this.#partitions.cursor.stepsSince(this.#partitions.range) > 0;
    this.commit({ steps: this.#lastSteps ?? 0, optimizer: this.#optimizer, gradient: [] }, loss);
    const hasStreamed = rounds.plan.passRounds > 1 && node.metrics.counters.rounds > 1;
    if (this.#hasChanged && !this.#jumps.hasClassifiedFirst && !hasStreamed)
      rounds.addJump({ low: 0, high: this.#parameters });
    if (node.split.contributing() === 1) return;
    if (!hasSteps && !hadBaseline && this.#jumps.hasBaseline) {
      const problem =
        'the weights changed without a counted step, so the peers trained apart and are only averaged now';
      node.reporter.warn('STEPS_UNCOUNTED', `${problem}; call swarm.step() after each update of the weights`);
    } else if (!this.#hasChanged && this.#beginsAtStart) {
      const problem = 'the loop never changed the weights that it passed to join, so this peer has shared no training';
      node.reporter.warn('WEIGHTS_UNCHANGED', `${problem}; train that model itself, not a copy or a new one`);
    }
  }

  /**
   * Records the steps in the weights that were just taken, and returns whether they were discarded. `loss` is for the
   * progress events. Throws TRAINING_DIVERGED.
   */
  commit({ steps, optimizer, gradient, blockedMs, waitedMs = 0 }: SyncedSteps, loss: number): boolean {
    const { engine, status, monitor, supervise } = this.#components;
    const { isDiscarded, problem: discarded } = monitor.endSync(this.#partitions.partition === null);
    const passEnergy = this.#partitions.advance(steps);
    if (blockedMs !== undefined) this.timer.overlapped(blockedMs, waitedMs);
    this.#optimizer = optimizer;
    if (passEnergy !== null) this.#endPass(passEnergy);
    status.endSync(gradient, optimizer === 'adaptive');
    if (steps > 0) {
      this.#partitions.endRound({ ...this.timer.times, localSteps: steps, loss, ...(discarded && { discarded }) });
      supervise(engine.checkpoints.saveIfDue());
    } else if (discarded !== undefined) engine.node.reporter.discarded(engine.node.shard.number, discarded);
    return isDiscarded;
  }

  /** Call after `commit`, unless the sync is the last one. It publishes the synced range, and plans the next sync. */
  async conclude(steps: number, loss: number, isDiscarded: boolean): Promise<void> {
    const { priority, probe, monitor } = this.#components;
    priority.release();
    this.timer.published(await this.#partitions.publish());
    // If the first partition is frozen, the guard would otherwise wait for up to a pass to see a step.
    const needsBaseline = this.#isFirstSync && this.#partitions.partition !== null && monitor.lacksBaseline;
    this.#isFirstSync = false;
    // The other partitions still hold the discarded steps, and their momentum is easier to follow in the whole model.
    const conditions = this.#partitions.planNext(isDiscarded || needsBaseline);
    probe?.onSync(steps, loss, conditions);
  }

  /** Waits briefly for the other peers' updates of this round, if the plan says so. */
  async waitForPeers(): Promise<void> {
    if (this.#partitions.partition === null) this.timer.waited(await this.#components.engine.rounds.wait());
  }

  #endPass(energy: number): void {
    const { engine, status } = this.#components;
    // The steps of SGD shrink with its gradient, which is no fault.
    const ratio = this.#optimizer === 'adaptive' ? this.#partitions.fairness.detector.energyRatio : Number.NaN;
    status.schedule?.endPass({ energy, ratio });
    if (this.#jumps.endSync()) engine.rounds.addJump({ low: 0, high: this.#parameters });
  }

  #beginSync(stepSize: number | null, steps: number): void {
    this.#newJumps = [];
    this.timer.begin();
    this.#components.monitor.beginSync(stepSize);
    const hasJumped = (block: Range) => this.#newJumps.some(({ low, high }) => low < block.high && block.low < high);
    this.#partitions.begin(this.#lastSteps ?? steps, this.#optimizer, hasJumped);
  }

  /** Applies the guard to a chunk, sketches the first step, and returns the jumps in it. */
  #inspect(values: Float32Array, offset: number, syncedSteps: number): Range[] {
    const { weights, status, monitor } = this.#components;
    const before = weights.handedOut(offset, values.length);
    const { compressor, phase } = weights;
    if (compressor !== null && (phase.isMixed || !regrows(compressor.plan.density)))
      compressor.dropPrunedSteps(before, values, offset);
    this.#hasChanged ||= !isSame(before, values);
    const steps =
      this.#partitions.cursor.stepsSince({ low: offset, high: offset + values.length }) +
      (this.#lastSteps ?? syncedSteps);
    // An edit just before the end is no step.
    monitor.correct(before, values, offset, this.#lastSteps === 0 ? 0 : steps);
    status.sketch.addStep(before, values);
    return this.#jumps.jumpsIn(before, values, offset, steps);
  }

  #endChunk(end: number): void {
    if (end < this.#partitions.range.high) return;
    const copyMs = this.timer.takeCopyMs();
    if (this.timer.hasBegun) this.#partitions.copied(copyMs);
    this.#components.priority.release();
    this.timer.end(copyMs);
  }
}
