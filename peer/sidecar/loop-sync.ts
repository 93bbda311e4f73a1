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
const LOOKAHEAD = 0.5;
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

/** Runs the syncs of the user's loop. Each one uploads all weights, commits them, and downloads the next ones. */
export class LoopSync {
  readonly #components: LoopSyncComponents;
  readonly #init: { readonly parameters: number; readonly optimizer: OptimizerKind };
  #contribution = 1;
  #lookahead = 0;
  /** The times at which the current or last sync began and ended. */
  #beganMs = 0;
  #endedMs = 0;
  /** How long the last sync blocked the loop, not counting the wait for other peers. */
  #copyMs = 0;
  #waitedMs = 0;

  constructor(components: LoopSyncComponents, init: { parameters: number; optimizer: OptimizerKind }) {
    this.#components = components;
    this.#init = init;
    this.#beganMs = components.clock.nowMs();
  }

  /** The number of steps until the next sync. */
  get stepsToSync(): number {
    const { policy, node } = this.#components;
    return policy.interval - (node.metrics.swarm.own % policy.interval);
  }

  /** Takes a chunk of the loop's weights. Throws TRAINING_DIVERGED. */
  upload(values: Float32Array, offset: number): void {
    const { node, clock, weights, priority } = this.#components;
    if (offset === 0) {
      this.#beganMs = clock.nowMs();
      this.#contribution = contributionOf(this.#init.optimizer, node.members.contributing());
    }
    priority.extend();
    weights.takeSteps(values, offset, this.#contribution);
  }

  /** Ends the upload of weights that contain `steps` new steps. `loss` is for the progress events. */
  commit(steps: number, loss: number): void {
    const { node, clock, background, policy } = this.#components;
    const computeMs = this.#beganMs - this.#endedMs;
    if (steps === 0) return;
    policy.recordSync(computeMs / steps, this.#copyMs);
    node.metrics.swarm.trained(steps);
    const round = { frame: null, samples: steps, localSteps: steps, loss, computeMs, codecMs: 0 };
    node.metrics.counters.round({ ...round, lookahead: '1 x residual' }, clock.nowMs());
    background.addSteps(steps);
  }

  /** Waits briefly for the other peers' updates of this round, if the link is fast enough for that to pay off. */
  async waitForPeers(steps: number): Promise<void> {
    const { node, clock, background, policy, priority } = this.#components;
    const { members } = node;
    const step = node.metrics.swarm.own;
    const isClose = ({ status, samples }: Member) =>
      status !== null && status.state !== 'joining' && samples >= step - AWAITED_ROUNDS * steps;
    const isDue = (member: Member) => isClose(member) && member.samples < step && member.status?.state !== 'finishing';
    const startMs = clock.nowMs();
    let current = 0;
    if (policy.patienceMs > 0) {
      priority.release();
      const timeout = new Timeout(clock, policy.patienceMs);
      while (!timeout.hasElapsed && (members.live().some(isDue) || background.hasUnapplied)) {
        await firstNotified([background.changes, members.changes, timeout]);
      }
      timeout.cancel();
      current = members.live().filter((member) => isClose(member) && member.samples >= step).length;
    }
    this.#waitedMs = clock.nowMs() - startMs;
    // This peer's own steps stand in for those of the peers whose updates are still on their way.
    const others = members.contributing() - 1;
    this.#lookahead = others === 0 ? 0 : LOOKAHEAD * Math.max(0, others - current) * this.#contribution;
  }

  /** Returns a chunk of the weights to train on next. */
  download(offset: number, count: number): Float32Array {
    const { node, clock, weights, priority } = this.#components;
    priority.extend();
    const values = weights.handOut(offset, count, this.#lookahead);
    if (offset + count < this.#init.parameters) return values;
    priority.release();
    const isFirst = this.#endedMs === 0;
    this.#endedMs = clock.nowMs();
    if (isFirst) return values;
    this.#copyMs = this.#endedMs - this.#beganMs - this.#waitedMs;
    node.metrics.counters.blocked(this.#endedMs - this.#beganMs);
    return values;
  }
}

/**
 * Returns the factor by which a peer's steps enter the shared sum. Averaging the steps of SGD gives the step of DDP.
 * Adam divides by the noise of a small batch, which is sqrt(n) times that of DDP's batch, so its mean step is too short.
 */
export function contributionOf(optimizer: OptimizerKind, peers: number): number {
  return optimizer === 'linear' ? 1 / peers : 1 / Math.sqrt(peers);
}
