import type { LookaheadFactors } from '../../src/compute/simd/simd.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import type { Clock } from '../../src/support/clock.ts';
import type { Engine } from '../engine/engine.ts';
import type { Member } from '../membership/member.ts';
import type { StepScaling } from '../replica/contribution.ts';
import { contributionOf } from '../replica/contribution.ts';
import { lookaheadOf } from '../replica/lookahead.ts';
import type { StepHistory } from '../replica/step-history.ts';
import type { FinalAverage } from './final-average.ts';
import { JumpDetector } from './jump-detector.ts';
import type { LoopPriority } from './loop-priority.ts';
import type { LoopProbe } from './loop-probe.ts';
import type { LoopStatusBoard } from './loop-status.ts';
import type { LoopWeights } from './loop-weights.ts';
import { bytesOf } from './region.ts';
import type { StepMonitor } from './step-monitor.ts';

export interface LoopSyncComponents {
  readonly engine: Engine;
  readonly clock: Clock;
  readonly weights: LoopWeights;
  /** Null if the model is too large for one. */
  readonly history: StepHistory | null;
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
}

/** When and how the loop should sync next. */
export interface SyncPlan {
  readonly steps: number;
  /** Whether the sync waits for the other peers. If so, the loop uploads and downloads. If not, it exchanges. */
  readonly waits: boolean;
}

/**
 * Runs the syncs of the user's loop, chunk by chunk. A sync usually exchanges the weights in one pass and then commits.
 * One that waits for the other peers uploads all weights, commits and waits, and then downloads the next ones.
 */
export class LoopSync {
  readonly #components: LoopSyncComponents;
  readonly #parameters: number;
  readonly #jumps: JumpDetector;
  /** The kind of optimizer that took the latest steps. The first steps are averaged, whatever it is. */
  #optimizer: StepScaling = 'linear';
  /** The number of steps in the last upload of the run, once the loop has announced it. */
  #lastSteps: number | null = null;
  #members = 1;
  #beginsAtStart = false;
  #hasChanged = false;
  #contribution = 1;
  /** The history that records the step of the current sync, or null if it is not recorded. */
  #history: StepHistory | null = null;
  #lookahead: LookaheadFactors = { residual: 1, steps: 0 };

  /** The times at which the current or last sync began, and at which the last one ended. */
  #beganMs: number | null = null;
  #endedMs = 0;
  /** The time that the loop spent on its steps before the current or last sync. */
  #computeMs = 0;
  /** How long the last sync blocked the loop, not counting the wait for other peers. */
  #copyMs = 0;
  #waitedMs = 0;

  constructor(components: LoopSyncComponents, layout: TensorLayout) {
    this.#components = components;
    this.#parameters = layout.size;
    this.#jumps = new JumpDetector(layout);
  }

  get plan(): SyncPlan {
    const { rounds, node } = this.#components.engine;
    const { localSteps, waits } = rounds.plan;
    return { steps: localSteps - (node.metrics.swarm.own % localSteps), waits };
  }

  /**
   * Makes the first download return the initial weights, even if a faster peer has published already. The first
   * gradients of all peers are then comparable.
   */
  beginAtStart(): void {
    this.#beginsAtStart = true;
  }

  /**
   * Takes a chunk of the loop's weights, and returns those to train on next. Throws TRAINING_DIVERGED.
   *
   * @param stepSize See `StepMonitor.beginSync`. It is read with the first chunk.
   */
  exchange(values: Float32Array, offset: number, stepSize: number | null): Float32Array {
    const { weights, engine } = this.#components;
    this.#beginChunk(offset, engine.rounds.plan.localSteps === 1, stepSize);
    this.#inspect(values, offset);
    this.#history?.record(weights.handedOut(offset, values.length), values, offset, this.#contribution);
    const next = weights.exchange(values, offset, this.#contribution, this.#lookahead);
    this.#endChunk(offset + values.length);
    return next;
  }

  /** Takes a chunk of the loop's weights. Throws TRAINING_DIVERGED. */
  upload(values: Float32Array, offset: number, stepSize: number | null): void {
    const { weights } = this.#components;
    this.#beginChunk(offset, false, stepSize);
    this.#inspect(values, offset);
    weights.takeSteps(values, offset, this.#contribution);
    if (this.#lastSteps !== null) weights.keepLast(values, offset);
  }

  /** Returns a chunk of the weights to train on next. */
  download(offset: number, count: number): Float32Array {
    const { weights, priority } = this.#components;
    priority.extend();
    const isStart = this.#beginsAtStart && this.#beganMs === null;
    const next = isStart ? weights.handOutStart(offset, count) : weights.handOut(offset, count, this.#lookahead);
    this.#endChunk(offset + count);
    return next;
  }

  /** Announces that the next upload is the last one, and contains this many counted steps. */
  beginLast(steps: number): void {
    this.#lastSteps = steps;
  }

  /** Concludes the last upload. */
  commitLast(loss: number): void {
    const { node, rounds } = this.#components.engine;
    const hadBaseline = this.#jumps.hasBaseline;
    this.commit({ steps: this.#lastSteps ?? 0, optimizer: this.#optimizer, gradient: [] }, loss);
    this.#components.average.withhold();
    if (this.#hasChanged && !this.#jumps.hasClassifiedFirst) rounds.addJump({ low: 0, high: this.#parameters });
    if (this.#members === 1) return;
    if (this.#lastSteps === 0 && !hadBaseline && this.#jumps.hasBaseline) {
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
  commit({ steps, optimizer, gradient }: SyncedSteps, loss: number): boolean {
    const { engine, status, monitor, probe, supervise } = this.#components;
    const discarded = monitor.endSync();
    this.#optimizer = optimizer;
    if (this.#jumps.endSync()) engine.rounds.addJump({ low: 0, high: this.#parameters });
    status.endSync(gradient, optimizer === 'adaptive');
    if (steps > 0) {
      const lookahead = `${Number(this.#lookahead.residual.toFixed(1))} x residual`;
      const times = { computeMs: this.#computeMs, codecMs: 0, pausedMs: this.#copyMs };
      const round = { samples: steps, localSteps: steps, loss, lookahead, drifts: [], ...(discarded && { discarded }) };
      supervise(engine.sync({ ...round, ...times }));
      const conditions = engine.rounds.begin();
      probe?.onSync(steps, loss, conditions);
    } else if (discarded !== undefined) engine.node.reporter.discarded(engine.node.shard.number, discarded);
    return discarded !== undefined;
  }

  /** Waits briefly for the other peers' updates of this round. */
  async waitForPeers(): Promise<void> {
    const { engine, priority } = this.#components;
    const step = engine.node.metrics.swarm.own;
    priority.release();
    this.#waitedMs = await engine.rounds.wait();
    this.#setLookahead(({ samples }) => samples !== step);
  }

  #beginChunk(offset: number, isSingleStep: boolean, stepSize: number | null): void {
    const { engine, clock, history, priority, monitor } = this.#components;
    priority.extend();
    if (offset > 0) return;
    const { localSteps, rate = 0, waits } = engine.rounds.plan;
    const members = engine.node.split.contributing();
    this.#beganMs = clock.nowMs();
    this.#computeMs = this.#beganMs - this.#endedMs;
    this.#waitedMs = 0;
    this.#members = members;
    monitor.beginSync(stepSize, this.#lastSteps !== 0);
    if (isSingleStep) history?.beginStep(members, rate);
    else history?.retract();
    this.#history = isSingleStep ? history : null;
    // The first change may turn out to be a jump, so it is averaged.
    const scaling = this.#jumps.hasBaseline ? this.#optimizer : 'linear';
    const rule = scaling === 'linear' ? 'mean' : 'sqrt';
    this.#contribution = contributionOf({ rule, scaling, members, localSteps, waits, history: this.#history });
    this.#setLookahead(() => true);
  }

  /** Applies the guard, sketches the first step, and takes any jumps out of a chunk before the rest is taken as steps. */
  #inspect(values: Float32Array, offset: number): void {
    const { weights, engine, status, average, monitor } = this.#components;
    const before = weights.handedOut(offset, values.length);
    const isLast = this.#lastSteps !== null;
    this.#hasChanged ||= Buffer.compare(bytesOf(before), bytesOf(values)) !== 0;
    monitor.correct(before, values, offset);
    status.sketch.addStep(before, values);
    for (const jump of this.#jumps.jumpsIn(before, values, offset, this.#lastSteps ?? this.plan.steps, isLast)) {
      if (isLast) average.add(jump);
      else {
        weights.takeJump(values.subarray(jump.low - offset, jump.high - offset), jump.low, 1 / this.#members);
        engine.rounds.addJump(jump);
      }
    }
  }

  #endChunk(end: number): void {
    const { engine, clock, priority } = this.#components;
    if (end < this.#parameters) return;
    priority.release();
    this.#endedMs = clock.nowMs();
    if (this.#beganMs === null) return;
    this.#copyMs = this.#endedMs - this.#beganMs - this.#waitedMs;
    engine.node.metrics.counters.blocked(this.#endedMs - this.#beganMs);
  }

  /** Lets this peer's residual and latest steps stand in for those of the other peers that are training. */
  #setLookahead(isMissing: (member: Member) => boolean): void {
    const { node, rounds } = this.#components.engine;
    const others = node.members.live().filter(({ status }) => status?.state === 'training');
    const contribution = this.#contribution;
    const { localSteps } = rounds.plan;
    const peers = { members: others.length + 1, missing: others.filter(isMissing).length };
    // There is no memory for earlier updates, so the delay counts as one round. Labels are unknown.
    const conditions = {
      ...peers,
      localSteps,
      contribution,
      unpublishedRounds: rounds.unpublishedRounds,
      delayRounds: 1,
      labelSkew: 0,
    };
    const { residual, inFlight, step } = lookaheadOf('in-flight', conditions, this.#history);
    // The latest steps are part of the residual already. Those of a long round say less about the next one.
    this.#lookahead = {
      residual,
      steps: (contribution * (Math.max(0, inFlight - residual) + step)) / localSteps,
    };
  }
}
