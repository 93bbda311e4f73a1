import { lerp } from '../../src/support/lerp.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';
import { isFinishing } from '../engine/completion.ts';
import type { SwarmNode } from '../engine/swarm-node.ts';
import type { Member } from '../membership/member.ts';
import type { PlannedRound } from '../planner/round-planner.ts';
import { WorkMeter } from '../progress/work-meter.ts';
import { fairWeight, MAX_WEIGHT } from '../replica/fair-weight.ts';
import { ShardConflict } from '../replica/shard-conflict.ts';
import type { StepScaling } from '../replica/step-scaling.ts';
import { missingUpdates } from './closing/arrivals.ts';
import type { ConflictBoard } from './conflict-board.ts';
import { isPrivate } from './replica-schedule.ts';
import { LINEAR_PEERS } from './rule/factors.ts';
import type { ControlVariates } from './variates/control-variates.ts';

/** A window of the measurements lasts at least this many steps per peer. The first ones are shorter, to find a conflict early. */
const WINDOW_STEPS = 10;
const FIRST_WINDOW_STEPS = 3;
/** Up to this many bits per entry, updates are mostly a backlog. From twice as many, they carry the latest steps. */
const BACKLOG_RATE = 0.3;
/**
 * A loop that trains on a finished peer's last updates undoes what it had learned twice, so its replica comes to stand for
 * both. The finished one's weight in the final model shrinks by this factor with each such step.
 */
const FINISHED_RETENTION = 0.5;

/** How a loop's training has ended. */
export interface Ending {
  /** The steps since the last sync, and those of a whole round. */
  readonly lastSteps: number;
  readonly roundSteps: number;
  /** Whether the other loops end now too, because the swarm has been stopped or has done its work. */
  readonly isRunOver: boolean;
}

export interface LoopFairnessComponents {
  readonly node: SwarmNode;
  readonly conflicts: ConflictBoard;
  readonly variates: ControlVariates | null;
}

export interface LoopFairnessInit {
  readonly config: SwarmConfig;
  /** The samples in one of this loop's steps, if peers may differ in that. Otherwise null. */
  readonly batchSize: number | null;
}

/** Measures the speeds of the peers and the conflict between their shards, and weights a loop's steps by them. */
export class LoopFairness {
  readonly detector: ShardConflict;
  readonly #node: SwarmNode;
  readonly #conflicts: ConflictBoard;
  readonly #init: LoopFairnessInit;
  readonly #variates: ControlVariates | null;
  readonly #work: WorkMeter;
  /** For each finished peer, the steps that the loop has taken with all of its updates. */
  #stepsAfter = new Map<Member, number>();
  /** The swarm's sample count at which the open window may end. */
  #windowEnd = 0;
  #windowSteps = FIRST_WINDOW_STEPS;

  constructor({ node, conflicts, variates }: LoopFairnessComponents, init: LoopFairnessInit) {
    this.#variates = variates;
    this.detector = new ShardConflict(init.config.layout);
    this.#node = node;
    this.#conflicts = conflicts;
    this.#init = init;
    this.#work = new WorkMeter(node.metrics);
  }

  /**
   * See `ShardConflict.level`. Peers agree on it, because a peer that reacted first would send far more than the others,
   * and drown them. What control variates correct does not count.
   */
  get conflict(): number {
    return this.#conflicts.mean * (1 - (this.#variates?.coverage ?? 0));
  }

  /** The speeds of the peers that publish their steps, including this one, relative to it. */
  get speeds(): number[] {
    return [1, ...this.#work.speeds().flatMap(({ member, speed }) => (isPrivate(member) ? [] : speed))];
  }

  /** The speed of the slowest peer that is training, relative to the mean. */
  get slowestSpeed(): number {
    const speeds = [1, ...this.#work.speeds().map(({ speed }) => speed)];
    return (speeds.length * Math.min(...speeds)) / speeds.reduce((sum, speed) => sum + speed);
  }

  /** How much the shards differ, whether or not that is corrected. */
  get skew(): number {
    return Math.max(this.#conflicts.mean, this.#variates?.coverage ?? 0);
  }

  /**
   * Returns how far the shared weights swing toward whichever peer has published last, from 0 to 1. That takes conflicting
   * shards, and updates that carry the latest steps instead of a backlog.
   */
  swing({ rate = 0, passRounds }: PlannedRound): number {
    return this.conflict * Math.max(0, Math.min(1, (rate * passRounds) / BACKLOG_RATE - 1));
  }

  /** Call after each streamed sync, with its steps. */
  advance(steps: number): void {
    const finished = this.#node.members
      .live()
      .filter((member) => isFinishing(member) && missingUpdates(this.#node, member) === 0);
    this.#stepsAfter = new Map(finished.map((member) => [member, (this.#stepsAfter.get(member) ?? -steps) + steps]));
  }

  /** Call when the loop has synced the whole model. See `ShardConflict.endWindow` and `ReplicaSchedule.areDistinct`. */
  endPass(isCommon: (position: number) => boolean, areDistinct: boolean): void {
    const { swarm, members } = this.#node.metrics;
    if (swarm.samples() < this.#windowEnd) return;
    this.#windowEnd = swarm.samples() + this.#windowSteps * this.#init.config.batchSize * members.contributing();
    this.#windowSteps = Math.min(WINDOW_STEPS, this.#windowSteps + 1);
    this.#work.endWindow();
    this.detector.endWindow(isCommon, members.contributing() > LINEAR_PEERS);
    if (!areDistinct) this.#conflicts.announce(this.detector.level);
  }

  /**
   * Returns how much the replicas of all other peers count in the final model, relative to this peer's. Each counts by
   * its recent steps, and at least as much as this one if it will train on.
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

  /** Returns the factor on the contribution that equal peers with mixed shards would have. */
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
