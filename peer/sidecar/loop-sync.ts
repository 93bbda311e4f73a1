import type { LookaheadFactors } from '../../src/compute/simd/simd.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import type { Clock } from '../../src/support/clock.ts';
import { firstNotified, Timeout } from '../../src/support/notifier.ts';
import { contributionFactor } from '../../src/swarm-config.ts';
import { isUpdateDue } from '../controller/round-barrier.ts';
import type { RoundPlan } from '../controller/round-plan.ts';
import type { RoundPlanner } from '../controller/round-planner.ts';
import type { Member } from '../membership/member.ts';
import { normalizedContribution, pendingFactors, type StepScaling } from '../replica/step-factors.ts';
import type { StepHistory } from '../replica/step-history.ts';
import type { SwarmNode } from '../swarm-node.ts';
import type { BackgroundExchange } from './background-exchange.ts';
import type { FinalAverage } from './final-average.ts';
import { JumpDetector } from './jump-detector.ts';
import type { LoopPriority } from './loop-priority.ts';
import type { LoopStatusBoard } from './loop-status.ts';
import type { LoopWeights } from './loop-weights.ts';
import { bytesOf } from './region.ts';

/** Larger models never wait for the other peers, so that a sync costs only the copies. */
const MAX_WAITING_PARAMETERS = 2 ** 22;

export interface LoopSyncComponents {
  readonly node: SwarmNode;
  readonly clock: Clock;
  readonly weights: LoopWeights;
  /** Null if the model is too large for one. */
  readonly history: StepHistory | null;
  readonly background: BackgroundExchange;
  readonly planner: RoundPlanner;
  readonly priority: LoopPriority;
  readonly status: LoopStatusBoard;
  readonly average: FinalAverage;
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
  /** The plan of the round that the loop is training. */
  #round: RoundPlan = { steps: 1, rate: 0, waits: false };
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
    const { steps, waits } = this.#round;
    return { steps: steps - (this.#components.node.metrics.swarm.own % steps), waits };
  }

  /**
   * Makes the first download return the initial weights, even if a faster peer has published already. The first
   * gradients of all peers are then comparable.
   */
  beginAtStart(): void {
    this.#beginsAtStart = true;
  }

  /** Takes a chunk of the loop's weights, and returns those to train on next. Throws TRAINING_DIVERGED. */
  exchange(values: Float32Array, offset: number): Float32Array {
    const { weights } = this.#components;
    this.#beginChunk(offset, this.#round.steps === 1);
    this.#inspect(values, offset);
    this.#history?.record(weights.handedOut(offset, values.length), values, offset, this.#contribution);
    const next = weights.exchange(values, offset, this.#contribution, this.#lookahead);
    this.#endChunk(offset + values.length);
    return next;
  }

  /** Takes a chunk of the loop's weights. Throws TRAINING_DIVERGED. */
  upload(values: Float32Array, offset: number): void {
    const { weights } = this.#components;
    this.#beginChunk(offset, false);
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

  /** Concludes the last upload, and schedules the closing rounds. */
  commitLast(loss: number): void {
    const { node, background, average } = this.#components;
    const hadBaseline = this.#jumps.hasBaseline;
    this.commit({ steps: this.#lastSteps ?? 0, optimizer: this.#optimizer, gradient: [] }, loss);
    average.withhold();
    if (!this.#jumps.hasClassifiedFirst) background.addJump({ low: 0, high: this.#parameters });
    background.close();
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

  /** Records the steps in the weights that were just taken. `loss` is for the progress events. */
  commit({ steps, optimizer, gradient }: SyncedSteps, loss: number): void {
    const { node, clock, background, planner, status } = this.#components;
    const computeMs = this.#computeMs;
    this.#optimizer = optimizer;
    if (this.#jumps.endSync()) background.addJump({ low: 0, high: this.#parameters });
    status.endSync(gradient, optimizer === 'adaptive');
    if (steps === 0) return;
    planner.recordSteps(computeMs / steps, this.#copyMs);
    this.#round = planner.plan(this.#parameters <= MAX_WAITING_PARAMETERS);
    node.metrics.swarm.trained(steps);
    const round = { frame: null, samples: steps, localSteps: steps, loss, computeMs, codecMs: 0 };
    node.metrics.counters.round(
      { ...round, lookahead: `${Number(this.#lookahead.residual.toFixed(1))} x residual` },
      clock.nowMs(),
    );
    background.addSteps(steps, this.#round.rate);
  }

  /** Waits briefly for the other peers' updates of this round. Peers that are far behind are not waited for. */
  async waitForPeers(steps: number): Promise<void> {
    const { node, clock, background, planner, priority } = this.#components;
    const { members } = node;
    const step = node.metrics.swarm.own;
    const isDue = (member: Member) => isUpdateDue(member, step, steps);
    const startMs = clock.nowMs();
    priority.release();
    const timeout = new Timeout(clock, steps * planner.stepMs);
    while (!timeout.hasElapsed && (members.live().some(isDue) || background.hasUnapplied || !background.isIdle)) {
      await firstNotified([background.changes, members.changes, timeout]);
    }
    timeout.cancel();
    this.#waitedMs = clock.nowMs() - startMs;
    this.#setLookahead(({ samples }) => samples !== step);
  }

  #beginChunk(offset: number, isSingleStep: boolean): void {
    const { node, clock, history, priority } = this.#components;
    priority.extend();
    if (offset > 0) return;
    this.#beganMs = clock.nowMs();
    this.#computeMs = this.#beganMs - this.#endedMs;
    this.#waitedMs = 0;
    const members = node.split.contributing();
    this.#members = members;
    if (isSingleStep) history?.beginStep(members, this.#round.rate);
    else history?.retract();
    this.#history = isSingleStep ? history : null;
    this.#contribution = this.#contributionAmong(members);
    this.#setLookahead(() => true);
  }

  /** Sketches the first step, and takes any jumps out of a chunk before the rest is taken as steps. */
  #inspect(values: Float32Array, offset: number): void {
    const { weights, background, status, average } = this.#components;
    const before = weights.handedOut(offset, values.length);
    const isLast = this.#lastSteps !== null;
    this.#hasChanged ||= Buffer.compare(bytesOf(before), bytesOf(values)) !== 0;
    status.sketch.addStep(before, values);
    for (const jump of this.#jumps.jumpsIn(before, values, offset, this.#lastSteps ?? this.plan.steps, isLast)) {
      if (isLast) average.add(jump);
      else {
        weights.takeJump(values.subarray(jump.low - offset, jump.high - offset), jump.low, 1 / this.#members);
        background.addJump(jump);
      }
    }
  }

  #contributionAmong(members: number): number {
    // The first change may turn out to be a jump.
    if (this.#optimizer === 'linear' || !this.#jumps.hasBaseline)
      return contributionFactor('mean', members, this.#round);
    if (this.#history === null) return contributionFactor('sqrt', members, this.#round);
    return normalizedContribution(members, this.#history.agreement);
  }

  #endChunk(end: number): void {
    const { node, clock, priority } = this.#components;
    if (end < this.#parameters) return;
    priority.release();
    this.#endedMs = clock.nowMs();
    if (this.#beganMs === null) return;
    this.#copyMs = this.#endedMs - this.#beganMs - this.#waitedMs;
    node.metrics.counters.blocked(this.#endedMs - this.#beganMs);
  }

  /** Lets this peer's residual and latest steps stand in for those of the other peers that are training. */
  #setLookahead(isMissing: (member: Member) => boolean): void {
    const others = this.#components.node.members.live().filter(({ status }) => status?.state === 'training');
    const contribution = this.#contribution;
    const { residual, inFlight, step } = pendingFactors({
      others: others.length,
      missing: others.filter(isMissing).length,
      contribution,
      labelSkew: 0,
      history: this.#history,
    });
    // The latest steps are part of the residual already. Those of a long round say less about the next one.
    this.#lookahead = {
      residual,
      steps: (contribution * (Math.max(0, inFlight - residual) + step)) / this.#round.steps,
    };
  }
}
