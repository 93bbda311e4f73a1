import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import { lerp } from '../../src/support/lerp.ts';
import type { StepScaling } from '../accumulator/step-scaling.ts';
import { isFinishing } from '../engine/completion.ts';
import type { SwarmNode } from '../engine/swarm-node.ts';
import type { Member } from '../membership/member.ts';
import type { PlannedRound } from '../planner/round-planner.ts';
import { WorkMeter } from '../progress/work-meter.ts';
import { missingUpdates } from './closing/arrivals.ts';
import type { ConflictBoard } from './conflict-board.ts';
import { isPrivate } from './replica-schedule.ts';
import { LINEAR_PEERS } from './rule/factors.ts';
import { fairWeight, MAX_WEIGHT } from './rule/fair-weight.ts';
import { ShardConflict } from './rule/shard-conflict.ts';
import type { ControlVariates } from './variates/control-variates.ts';

/**
 * The peers' speeds and their conflict (see `ConflictBoard`) are measured over windows of this many steps per peer. The
 * first windows are shorter, so that the measurements are available early.
 */
const WINDOW_STEPS = 10;
const FIRST_WINDOW_STEPS = 3;
/**
 * `oscillation` is 0 up to this many bits per entry, because such sparse updates mostly carry old steps from the
 * residual. It reaches its full value at twice this rate, where updates carry the latest steps.
 */
const SPARSE_RATE = 0.3;
/**
 * The factor per step by which a finished peer's weight in the final average decays. The decay starts once this loop
 * has applied all updates of that peer. If both peers have learned the same thing, the sum overshoots, and this loop's
 * further steps remove that overshoot. This replica thus gradually becomes the average of the two by itself.
 */
const FINISHED_RETENTION = 0.5;

/** How a loop's training has ended. */
export interface Ending {
  /** The number of steps since the last sync. */
  readonly lastSteps: number;
  /** The number of steps in a full round. */
  readonly roundSteps: number;
  /** Whether the other loops are ending too, because the swarm has been stopped or has completed its steps. */
  readonly isRunOver: boolean;
}

export interface FairnessComponents {
  readonly node: SwarmNode;
  readonly conflicts: ConflictBoard;
  readonly variates: ControlVariates | null;
}

export interface FairnessInit {
  readonly config: SwarmConfig;
  /** This loop's batch size if the peers' batch sizes may differ. Otherwise null. */
  readonly batchSize: number | null;
}

/** Weights a loop's steps by the peers' speeds and batch sizes, and by how much their shards differ. */
export class Fairness {
  readonly detector: ShardConflict;
  readonly #node: SwarmNode;
  readonly #conflicts: ConflictBoard;
  readonly #init: FairnessInit;
  readonly #variates: ControlVariates | null;
  readonly #work: WorkMeter;
  /** For each finished peer, the steps that this loop has taken since it applied that peer's last update. */
  #stepsAfter = new Map<Member, number>();
  /** The swarm's sample count at which the current measurement window may end. */
  #windowEnd = 0;
  #windowSteps = FIRST_WINDOW_STEPS;

  constructor({ node, conflicts, variates }: FairnessComponents, init: FairnessInit) {
    this.#variates = variates;
    this.detector = new ShardConflict(init.config.layout);
    this.#node = node;
    this.#conflicts = conflicts;
    this.#init = init;
    this.#work = new WorkMeter(node.metrics);
  }

  /**
   * The conflict that control variates leave uncorrected, from 0 for IID shards to 1. It is based on the swarm's mean
   * conflict, so that all peers react together. A peer that reacted before the others would send far more than they do,
   * and would dominate the shared sum.
   */
  get conflict(): number {
    return this.#conflicts.mean * (1 - (this.#variates?.coverage ?? 0));
  }

  /** The speeds of all peers that publish their steps, relative to this peer. The first entry is this peer. */
  get speeds(): number[] {
    return [1, ...this.#work.speeds().flatMap(({ member, speed }) => (isPrivate(member) ? [] : speed))];
  }

  /** The speed of the slowest peer that is training, relative to the mean. */
  get slowestSpeed(): number {
    const speeds = [1, ...this.#work.speeds().map(({ speed }) => speed)];
    return (speeds.length * Math.min(...speeds)) / speeds.reduce((sum, speed) => sum + speed);
  }

  /** How non-IID the shards are, from 0 to 1, whether or not control variates correct the difference. */
  get skew(): number {
    return Math.max(this.#conflicts.mean, this.#variates?.coverage ?? 0);
  }

  /**
   * Returns the oscillation, from 0 to 1: how strongly the shared weights move toward whichever peer published last.
   * It is nonzero only if the shards are non-IID and the updates are dense enough to carry the latest steps.
   */
  oscillation({ rate = 0, passRounds }: PlannedRound): number {
    return this.conflict * Math.max(0, Math.min(1, (rate * passRounds) / SPARSE_RATE - 1));
  }

  /** Call after each streamed sync, with the number of steps since the previous one. */
  advance(steps: number): void {
    const finished = this.#node.members
      .live()
      .filter((member) => isFinishing(member) && missingUpdates(this.#node, member) === 0);
    this.#stepsAfter = new Map(finished.map((member) => [member, (this.#stepsAfter.get(member) ?? -steps) + steps]));
  }

  /**
   * Call after each pass. Ends the measurement window if it is long enough, and announces the conflict level.
   *
   * @param isCommon Returns whether the tensor at a position is trained by all peers and is not a sparse table.
   * @param areDistinct Whether the peers train differently compressed replicas. Their updates then conflict even with
   *   IID shards, so the level is not announced.
   */
  endPass(isCommon: (position: number) => boolean, areDistinct: boolean): void {
    const { swarm, members } = this.#node.metrics;
    if (swarm.samples() < this.#windowEnd) return;
    this.#windowEnd = swarm.samples() + this.#windowSteps * this.#init.config.batchSize * members.contributing();
    this.#windowSteps = Math.min(WINDOW_STEPS, this.#windowSteps + 1);
    this.#work.endWindow();
    const isCorrected = (this.#variates?.coverage ?? 0) > 0;
    this.detector.endWindow(isCommon, members.contributing() > LINEAR_PEERS, isCorrected);
    if (!areDistinct) this.#conflicts.announce(this.detector.level);
  }

  /**
   * Returns the total weight of the other replicas in the final average, where this replica has a weight of 1. A peer's
   * weight depends on how much it has trained recently. If a peer is still training, it counts at least as much as this
   * peer.
   */
  weightOfOthers({ lastSteps, roundSteps, isRunOver }: Ending): number {
    const { conflict, skew } = this;
    const { batchSize } = this.#init.config;
    return this.#work.recentWork(lastSteps * batchSize, roundSteps * batchSize).reduce((sum, { member, work }) => {
      if (isPrivate(member)) return sum;
      const bySample = isRunOver || member.status?.loop?.final ? work : Math.max(1, work);
      const byShard = Math.min(1, MAX_WEIGHT * bySample);
      const retained = FINISHED_RETENTION ** (this.#stepsAfter.get(member) ?? 0);
      return sum + lerp(bySample, byShard, conflict) * lerp(retained, 1, skew);
    }, 0);
  }

  /**
   * Returns the factor by which this peer scales its change before publishing. The factor is 1 if the peers have equal
   * speeds and batch sizes, and their shards are IID.
   */
  weight(scaling: StepScaling): number {
    const others = this.#work
      .speeds()
      .filter(({ member }) => !isPrivate(member))
      .map(({ member, speed }) => ({ steps: speed, batchSize: member.status?.loop?.batchSize ?? null }));
    if (others.length === 0) return 1;
    const { conflict } = this;
    const own = { steps: 1, batchSize: this.#init.batchSize };
    return fairWeight({ own, others, scaling, conflict });
  }
}

/**
 * Returns the number of equally fast peers that the swarm is equivalent to: `sum(speeds)^2 / sum(speeds^2)`, which is
 * Kish's effective sample size. A slow peer adds little to the shared sum, so it should hardly lower the gain of the
 * other peers. Slow peers never reduce the result below `LINEAR_PEERS`.
 *
 * @param speeds The speeds that have been measured, in any unit. A member without a speed counts as one full peer.
 */
export function effectivePeers(members: number, speeds: readonly number[]): number {
  const sum = speeds.reduce((total, speed) => total + speed, 0);
  const squares = speeds.reduce((total, speed) => total + speed ** 2, 0);
  return Math.min(members, Math.max(LINEAR_PEERS, members - speeds.length + sum ** 2 / squares));
}
