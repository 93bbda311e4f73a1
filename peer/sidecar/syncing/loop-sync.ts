import { MIN_DENSE_RATE } from '../../../src/codecs/rate-encoder.ts';
import type { Range } from '../../../src/sum/delta.ts';
import type { TensorLayout } from '../../../src/sum/tensor-layout.ts';
import type { Clock } from '../../../src/support/clock.ts';
import type { Engine } from '../../engine/engine.ts';
import type { ReplicaCore } from '../../replica/replica-core.ts';
import type { RoundConditions } from '../../replica/replica-host.ts';
import type { StepScaling } from '../../replica/step-scaling.ts';
import type { FinalAverage } from '../finishing/final-average.ts';
import { JumpDetector } from '../guards/jump-detector.ts';
import type { LoopProbe } from '../guards/loop-probe.ts';
import type { StepMonitor } from '../guards/step-monitor.ts';
import type { LoopStatusBoard } from '../loop-status.ts';
import type { ModelTensor } from '../model-layout.ts';
import { LearningRule } from '../rule/learning-rule.ts';
import type { ControlVariates } from '../variates/control-variates.ts';
import { LoopFairness } from './loop-fairness.ts';
import type { LoopPriority } from './loop-priority.ts';
import { type Collected, isSame, type LoopWeights } from './loop-weights.ts';
import { type Partition, PartitionCursor } from './partition-cursor.ts';
import { SyncQueue } from './sync-queue.ts';
import { SyncTimer } from './sync-timer.ts';

/** An accelerator works behind its host, so the next sync has to begin before the host has the result of the last. */
const ACCELERATED_DEPTH = 2;

export interface LoopSyncComponents {
  readonly engine: Engine;
  readonly clock: Clock;
  /** The number of planned peers. */
  readonly peers: number;
  /** Whether the loop's weights are on an accelerator. */
  readonly isAccelerated: boolean;
  readonly weights: LoopWeights;
  readonly core: ReplicaCore;
  /** See `StreamedReplica`. */
  readonly receivedPasses: () => number;
  readonly monitor: StepMonitor;
  /** Null if peers trust each other. */
  readonly probe: LoopProbe | null;
  readonly priority: LoopPriority;
  readonly status: LoopStatusBoard;
  readonly variates: ControlVariates | null;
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

/** When and how the loop should sync next. */
export interface SyncPlan {
  readonly steps: number;
  /** The only range to upload and download, after collecting the received updates. Null for the whole model. */
  readonly partition: Range | null;
  /** With a partition, the loop also collects the received updates at this interval of steps before the sync. */
  readonly collectSteps: number;
  /** The partitions of the following syncs, if those may begin before this one has ended. */
  readonly later: readonly Range[];
  /** A loop that trains on during a sync waits for it after this many steps. */
  readonly patience: number;
}

/**
 * Runs the syncs of the user's loop, chunk by chunk. A sync uploads a partition or the whole model, commits, which
 * publishes it, and downloads its next weights.
 */
export class LoopSync {
  readonly rule: LearningRule;
  readonly fairness: LoopFairness;
  readonly timer: SyncTimer;
  readonly #components: LoopSyncComponents;
  readonly #parameters: number;
  readonly #jumps: JumpDetector;
  readonly #cursor: PartitionCursor;
  readonly #syncs: SyncQueue;
  /** The partition of the current or last sync. Null stands for the whole model. */
  #partition: Partition | null = null;
  /** The number of adopted snapshots when all weights were last handed out. */
  #adoptions = 0;
  /** The kind of optimizer that took the latest steps. */
  #optimizer: StepScaling = 'linear';
  /** The number of steps in the last upload of the run, once the loop has announced it. */
  #lastSteps: number | null = null;
  /** See `SyncConditions`. */
  #finalOthers: number | null = null;
  /** The jumps in the current sync. */
  #newJumps: Range[] = [];
  #beginsAtStart = false;
  #isFirstSync = true;
  #isFirstPass = true;
  #hasChanged = false;

  constructor(components: LoopSyncComponents, layout: TensorLayout<ModelTensor>) {
    this.#components = components;
    this.#parameters = layout.size;
    const { counters } = components.engine.node.metrics;
    this.timer = new SyncTimer(components.clock, (ms) => counters.blocked(ms));
    this.fairness = new LoopFairness(components.engine.node, layout, components.status, components.variates);
    this.#jumps = new JumpDetector(layout);
    this.rule = new LearningRule(layout, components.weights);
    this.#cursor = new PartitionCursor(layout.size);
    this.#syncs = new SyncQueue(this.#cursor);
    components.core.onPublished = (delta) => {
      this.fairness.detector.published(delta);
      if (components.engine.node.split.contributing() > 1) this.rule.published(delta);
    };
    components.core.onReceived = (delta) => {
      this.fairness.detector.received(delta);
      this.rule.received(delta);
      if (components.engine.rounds.plan.passRounds > 1) components.weights.queue.add(delta);
    };
  }

  get plan(): SyncPlan {
    const { rounds, planner, node } = this.#components.engine;
    const { localSteps, passRounds, collectSteps = localSteps } = rounds.plan;
    const rangeOf = ({ low, high }: Range) => ({ low, high });
    const { next, later } = this.#syncs;
    const { isAccelerated, status } = this.#components;
    // Non-IID shards need the planned passes. On the CPU, so do tables and a run of known length. Any other loop waits
    // only once a partition is due again.
    const isPunctual =
      planner.needsPlannedPasses || (!isAccelerated && (planner.trainsTables || status.schedule !== null));
    return {
      steps: localSteps - (node.metrics.swarm.own % localSteps),
      partition: next && rangeOf(next),
      collectSteps,
      later: later.map(rangeOf),
      patience: localSteps * (isPunctual ? this.#depth : passRounds),
    };
  }

  /** Plans the first sync. */
  begin(): void {
    this.#adoptions = this.#components.core.adoptions;
    this.#planNext(false);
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
    const skipped = (isEarly && this.#syncs.next) || { low: from, high: from };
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
    if (offset === (this.#syncs.next?.low ?? 0)) this.#beginSync(stepSize, steps);
    for (const jump of this.#inspect(values, offset, steps)) {
      this.#newJumps.push(jump);
      if (this.#lastSteps === null) engine.rounds.addJump(jump);
      else average.add(jump);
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
    const { engine, status } = this.#components;
    const ending = {
      lastSteps: steps,
      roundSteps: engine.rounds.plan.localSteps,
      isRunOver: status.isDone || status.schedule !== null,
    };
    this.#finalOthers = this.fairness.weightOfOthers(ending);
    this.#syncs.clear();
  }

  /** Concludes the last upload. */
  commitLast(loss: number): void {
    const { engine, core } = this.#components;
    const { node, rounds } = engine;
    // No later sync needs these records, which would take a third of the time of the closing passes.
    core.onPublished = core.onReceived = () => {};
    const hadBaseline = this.#jumps.hasBaseline;
    const hasSteps = this.#lastSteps !== 0 || this.#cursor.stepsSince(this.#range) > 0;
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
    const { isDiscarded, problem: discarded } = monitor.endSync(this.#partition === null);
    const endsPass = this.#cursor.advance(this.#range, steps);
    if (blockedMs !== undefined) this.timer.overlapped(blockedMs, waitedMs);
    this.#optimizer = optimizer;
    // A loop with short steps does not wait for its first pass, which may then take a third of the run.
    if (endsPass || this.#isFirstPass) engine.planner.trainsTables = this.rule.trainsTables;
    if (endsPass) this.#endPass();
    status.endSync(gradient, optimizer === 'adaptive');
    if (steps > 0) {
      const lookahead = `${Number(this.rule.lookaheadAt(this.#range.low).toFixed(1))} x residual`;
      const times = { ...this.timer.times, codecMs: 0 };
      const round = { samples: steps, localSteps: steps, loss, lookahead, drifts: [], ...(discarded && { discarded }) };
      supervise(engine.sync({ ...round, ...times, skew: this.fairness.skew }));
    } else if (discarded !== undefined) engine.node.reporter.discarded(engine.node.shard.number, discarded);
    return isDiscarded;
  }

  /** Call after `commit`, unless the sync is the last one. It publishes the synced range, and plans the next sync. */
  async conclude(steps: number, loss: number, isDiscarded: boolean): Promise<void> {
    const { engine, priority, probe, monitor } = this.#components;
    priority.release();
    this.timer.published(await engine.rounds.stream(this.#partition ?? { index: 0, count: 1 }));
    // If the first partition is frozen, the guard would otherwise wait for up to a pass to see a step.
    const needsBaseline = this.#isFirstSync && this.#partition !== null && monitor.lacksBaseline;
    this.#isFirstSync = false;
    // The other partitions still hold the discarded steps, and their momentum is easier to follow in the whole model.
    const conditions = this.#planNext(isDiscarded || needsBaseline);
    probe?.onSync(steps, loss, conditions);
  }

  /** Waits briefly for the other peers' updates of this round, if the plan says so. */
  async waitForPeers(): Promise<void> {
    if (this.#partition === null) this.timer.waited(await this.#components.engine.rounds.wait());
  }

  get #range(): Range {
    return this.#partition ?? { low: 0, high: this.#parameters };
  }

  get #depth(): number {
    return this.#components.isAccelerated ? ACCELERATED_DEPTH : 1;
  }

  #endPass(): void {
    const { engine, status } = this.#components;
    const energy = this.rule.takeEnergy();
    this.#isFirstPass = false;
    this.fairness.endPass((position) => this.rule.isCommon(position));
    // The steps of SGD shrink with its gradient, which is no fault.
    const ratio = this.#optimizer === 'adaptive' ? this.fairness.detector.energyRatio : Number.NaN;
    status.schedule?.endPass({ energy, ratio });
    if (this.#jumps.endSync()) engine.rounds.addJump({ low: 0, high: this.#parameters });
  }

  #planNext(needsWholeModel: boolean): RoundConditions {
    const { engine, core, peers } = this.#components;
    const conditions = engine.rounds.begin();
    // After a snapshot, all weights have changed.
    const isWhole = needsWholeModel || core.adoptions !== this.#adoptions;
    const partitions = isWhole ? 1 : engine.rounds.plan.passRounds;
    this.#syncs.advance({ partitions, depth: this.#depth, phase: (engine.node.shard.number / peers) % 1 });
    return conditions;
  }

  #beginSync(stepSize: number | null, steps: number): void {
    const { engine, core, monitor } = this.#components;
    this.#partition = this.#syncs.next;
    if (this.#partition === null) this.#adoptions = core.adoptions;
    this.#newJumps = [];
    this.timer.begin();
    monitor.beginSync(stepSize);
    const hasJumped = (block: Range) => this.#newJumps.some(({ low, high }) => low < block.high && block.low < high);
    this.rule.beginSync({
      range: this.#range,
      members: engine.node.split.contributing(),
      weight: this.fairness.weight(this.#optimizer),
      rate: engine.rounds.plan.rate! * engine.rounds.plan.passRounds,
      takenSteps: engine.node.metrics.swarm.own + (this.#lastSteps ?? steps),
      conflict: this.fairness.conflict,
      swing: this.fairness.swing(engine.rounds.plan),
      receivedPasses: this.#components.receivedPasses(),
      inFlight: this.#inFlight(steps),
      isStalled: engine.rounds.isStalled,
      finalOthers: this.#finalOthers,
      historyOf: (block) => ({
        steps: this.#cursor.stepsSince(block) + (this.#lastSteps ?? steps),
        isJump: hasJumped(block),
        isFirst: !this.#cursor.hasSynced(block),
        holdsEdit: engine.rounds.hasJump(block),
      }),
    });
  }

  /** See `SyncConditions`. A streaming loop collects updates as they arrive, so it misses none for long. */
  #inFlight(steps: number): number {
    const { rounds, node } = this.#components.engine;
    const { passRounds, waits, rate = 0 } = rounds.plan;
    if (passRounds > 1 || waits || rounds.isStalled || rate < MIN_DENSE_RATE) return 0;
    const lags = node.members.trainers().map(({ samples }) => 1 + (node.metrics.swarm.own - samples) / steps);
    return lags.reduce((sum, lag) => sum + Math.max(0, Math.min(1, lag)), 0) / lags.length || 0;
  }

  /** Applies the guard to a chunk, sketches the first step, and returns the jumps in it. */
  #inspect(values: Float32Array, offset: number, syncedSteps: number): Range[] {
    const { weights, status, monitor } = this.#components;
    const before = weights.handedOut(offset, values.length);
    weights.compressor?.dropPrunedSteps(before, values, offset);
    this.#hasChanged ||= !isSame(before, values);
    const steps =
      this.#cursor.stepsSince({ low: offset, high: offset + values.length }) + (this.#lastSteps ?? syncedSteps);
    // An edit just before the end is no step.
    monitor.correct(before, values, offset, this.#lastSteps === 0 ? 0 : steps);
    status.sketch.addStep(before, values);
    return this.#jumps.jumpsIn(before, values, offset, steps);
  }

  #endChunk(end: number): void {
    if (end < this.#range.high) return;
    const { engine, priority } = this.#components;
    const copyMs = this.timer.takeCopyMs();
    if (this.timer.hasBegun) engine.node.metrics.counters.codecMs += copyMs;
    if (this.timer.hasBegun) engine.planner.streamCosts.copied(copyMs, 1 / (this.#partition?.count ?? 1));
    priority.release();
    this.timer.end(copyMs);
  }
}
