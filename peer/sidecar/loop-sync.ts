import type { Clock } from '../../src/support/clock.ts';
import { firstNotified, Timeout } from '../../src/support/notifier.ts';
import type { Member } from '../membership/member.ts';
import type { SwarmNode } from '../swarm-node.ts';
import type { BackgroundExchange } from './background-exchange.ts';
import type { LoopPriority } from './loop-priority.ts';
import type { LoopWeights } from './loop-weights.ts';
import type { SyncPolicy } from './sync-policy.ts';

/**
 * How the loop's optimizer scales its steps. An `adaptive` one, such as Adam, divides by the gradient's magnitude, and
 * a `linear` one, such as SGD, does not.
 */
export type OptimizerKind = 'linear' | 'adaptive';

/** How much of its own latest steps a peer expects from each other peer. Their batches differ, so it is below 1. */
const LOOKAHEAD = 0.7;
/** The loop waits only for peers that are at most this many rounds behind. */
const AWAITED_ROUNDS = 2;

export interface LoopSyncComponents {
  readonly node: SwarmNode;
  readonly clock: Clock;
  readonly weights: LoopWeights;
  readonly background: BackgroundExchange;
  readonly policy: SyncPolicy;
  readonly priority: LoopPriority;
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
  readonly #init: { readonly parameters: number; readonly optimizer: OptimizerKind };
  #contribution = 1;
  #lookahead = 0;
  /** The times at which the current or last sync began, and at which the last one ended. */
  #beganMs: number | null = null;
  #endedMs = 0;
  /** The time that the loop spent on its steps before the current or last sync. */
  #computeMs = 0;
  /** How long the last sync blocked the loop, not counting the wait for other peers. */
  #copyMs = 0;
  #waitedMs = 0;

  constructor(components: LoopSyncComponents, init: { parameters: number; optimizer: OptimizerKind }) {
    this.#components = components;
    this.#init = init;
  }

  get plan(): SyncPlan {
    const { policy, node } = this.#components;
    const { interval, patienceMs } = policy;
    return { steps: interval - (node.metrics.swarm.own % interval), waits: patienceMs > 0 };
  }

  /** Takes a chunk of the loop's weights, and returns those to train on next. Throws TRAINING_DIVERGED. */
  exchange(values: Float32Array, offset: number): Float32Array {
    this.#beginChunk(offset);
    const next = this.#components.weights.exchange(values, offset, this.#contribution, this.#lookahead);
    this.#endChunk(offset + values.length);
    return next;
  }

  /** Takes a chunk of the loop's weights. Throws TRAINING_DIVERGED. */
  upload(values: Float32Array, offset: number): void {
    this.#beginChunk(offset);
    this.#components.weights.takeSteps(values, offset, this.#contribution);
  }

  /** Returns a chunk of the weights to train on next. */
  download(offset: number, count: number): Float32Array {
    const { weights, priority } = this.#components;
    priority.extend();
    const next = weights.handOut(offset, count, this.#lookahead);
    this.#endChunk(offset + count);
    return next;
  }

  /** Records that the weights just taken contain `steps` new steps. `loss` is for the progress events. */
  commit(steps: number, loss: number): void {
    const { node, clock, background, policy } = this.#components;
    const computeMs = this.#computeMs;
    if (steps === 0) return;
    policy.recordSync(computeMs / steps, this.#copyMs);
    node.metrics.swarm.trained(steps);
    const round = { frame: null, samples: steps, localSteps: steps, loss, computeMs, codecMs: 0 };
    node.metrics.counters.round({ ...round, lookahead: '1 x residual' }, clock.nowMs());
    background.addSteps(steps);
  }

  /** Waits briefly for the other peers' updates of this round. Peers that are far behind are not waited for. */
  async waitForPeers(steps: number): Promise<void> {
    const { node, clock, background, policy, priority } = this.#components;
    const { members } = node;
    const step = node.metrics.swarm.own;
    const isDue = ({ status, samples }: Member) =>
      (status?.state === 'ready' || status?.state === 'training') &&
      samples < step &&
      samples >= step - AWAITED_ROUNDS * steps;
    const startMs = clock.nowMs();
    priority.release();
    const timeout = new Timeout(clock, policy.patienceMs);
    while (!timeout.hasElapsed && (members.live().some(isDue) || background.hasUnapplied)) {
      await firstNotified([background.changes, members.changes, timeout]);
    }
    timeout.cancel();
    this.#waitedMs = clock.nowMs() - startMs;
    this.#setLookahead(({ samples }) => samples !== step);
  }

  #beginChunk(offset: number): void {
    const { node, clock, priority } = this.#components;
    priority.extend();
    if (offset > 0) return;
    this.#beganMs = clock.nowMs();
    this.#computeMs = this.#beganMs - this.#endedMs;
    this.#waitedMs = 0;
    this.#contribution = contributionOf(this.#init.optimizer, node.members.contributing());
    this.#setLookahead(() => true);
  }

  #endChunk(end: number): void {
    const { node, clock, priority } = this.#components;
    if (end < this.#init.parameters) return;
    priority.release();
    this.#endedMs = clock.nowMs();
    if (this.#beganMs === null) return;
    this.#copyMs = this.#endedMs - this.#beganMs - this.#waitedMs;
    node.metrics.counters.blocked(this.#endedMs - this.#beganMs);
  }

  /** Lets this peer's own steps stand in for those of the training peers whose updates are still on their way. */
  #setLookahead(isMissing: (member: Member) => boolean): void {
    const live = this.#components.node.members.live();
    const missing = live.filter((member) => member.status?.state === 'training' && isMissing(member)).length;
    this.#lookahead = LOOKAHEAD * missing * this.#contribution;
  }
}

/**
 * Returns the factor by which a peer's steps enter the shared sum. Averaging the steps of SGD gives the step of DDP.
 * Adam divides by the noise of a small batch, which is sqrt(n) times that of DDP's batch, so its mean step is too short.
 */
export function contributionOf(optimizer: OptimizerKind, peers: number): number {
  return optimizer === 'linear' ? 1 / peers : 1 / Math.sqrt(peers);
}
