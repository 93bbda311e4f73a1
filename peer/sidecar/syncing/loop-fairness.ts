import type { TensorLayout } from '../../../src/sum/tensor-layout.ts';
import type { SwarmNode } from '../../engine/swarm-node.ts';
import type { PlannedRound } from '../../planner/round-planner.ts';
import { WorkMeter } from '../../progress/work-meter.ts';
import { fairWeight, MAX_WEIGHT } from '../../replica/fair-weight.ts';
import { ShardConflict } from '../../replica/shard-conflict.ts';
import type { StepScaling } from '../../replica/step-scaling.ts';
import type { LoopStatusBoard } from '../loop-status.ts';
import type { ControlVariates } from '../variates/control-variates.ts';

/** A window of the measurements lasts at least this many steps per peer. The first ones are shorter, to find a conflict early. */
const WINDOW_STEPS = 10;
const FIRST_WINDOW_STEPS = 3;
/** Up to this many bits per entry, updates are mostly a backlog. From twice as many, they carry the latest steps. */
const BACKLOG_RATE = 0.3;

/** How a loop's training has ended. */
export interface Ending {
  /** The steps since the last sync, and those of a whole round. */
  readonly lastSteps: number;
  readonly roundSteps: number;
  /** Whether the other loops end now too, because the swarm has been stopped or has done its work. */
  readonly isRunOver: boolean;
}

/** Measures the speeds of the peers and the conflict between their shards, and weights a loop's steps by them. */
export class LoopFairness {
  readonly detector: ShardConflict;
  readonly #node: SwarmNode;
  readonly #status: LoopStatusBoard;
  readonly #variates: ControlVariates | null;
  readonly #work: WorkMeter;
  /** The swarm's step count at which the open window may end. */
  #windowEnd = 0;
  #windowSteps = FIRST_WINDOW_STEPS;

  constructor(node: SwarmNode, layout: TensorLayout, status: LoopStatusBoard, variates: ControlVariates | null) {
    this.#variates = variates;
    this.detector = new ShardConflict(layout);
    this.#node = node;
    this.#status = status;
    this.#work = new WorkMeter(node.metrics);
  }

  /**
   * See `ShardConflict.level`. Peers agree on it, because a peer that reacted first would send far more than the others,
   * and drown them. What control variates correct does not count.
   */
  get conflict(): number {
    return this.#status.meanConflict * (1 - (this.#variates?.coverage ?? 0));
  }

  /** How much the shards differ, whether or not that is corrected. */
  get skew(): number {
    return Math.max(this.#status.meanConflict, this.#variates?.coverage ?? 0);
  }

  /**
   * Returns how far the shared weights swing toward whichever peer has published last, from 0 to 1. That takes conflicting
   * shards, and updates that carry the latest steps instead of a backlog.
   */
  swing({ rate = 0, passRounds }: PlannedRound): number {
    return this.conflict * Math.max(0, Math.min(1, (rate * passRounds) / BACKLOG_RATE - 1));
  }

  /** Call when the loop has synced the whole model. See `ShardConflict.endWindow`. */
  endPass(isCommon: (position: number) => boolean): void {
    const { swarm, members } = this.#node.metrics;
    if (swarm.samples() < this.#windowEnd) return;
    this.#windowEnd = swarm.samples() + this.#windowSteps * members.contributing();
    this.#windowSteps = Math.min(WINDOW_STEPS, this.#windowSteps + 1);
    this.#work.endWindow();
    this.detector.endWindow(isCommon);
    this.#status.announceConflict(this.detector.level);
  }

  /**
   * Returns how much the replicas of all other peers count in the final model, relative to this peer's. Each counts by
   * its recent steps, and at least as much as this one if it will train on.
   */
  weightOfOthers({ lastSteps, roundSteps, isRunOver }: Ending): number {
    const { conflict } = this;
    return this.#work.recentWork(lastSteps, roundSteps).reduce((sum, { member, work }) => {
      const bySample = isRunOver || member.status?.loop?.final ? work : Math.max(1, work);
      const byShard = Math.min(1, MAX_WEIGHT * bySample);
      return sum + bySample + conflict * (byShard - bySample);
    }, 0);
  }

  /** Returns the factor on the contribution that equal peers with mixed shards would have. */
  weight(scaling: StepScaling): number {
    const others = this.#work
      .speeds()
      .map(({ member, speed }) => ({ steps: speed, batchSize: member.status?.loop?.batchSize ?? null }));
    if (others.length === 0) return 1;
    const { conflict } = this;
    const own = { steps: 1, batchSize: this.#status.batchSize };
    return fairWeight({ own, others, scaling, conflict });
  }
}
