import type { SwarmNode } from '../engine/swarm-node.ts';
import { WorkMeter } from '../progress/work-meter.ts';
import { fairWeight } from '../replica/fair-weight.ts';
import { ShardConflict } from '../replica/shard-conflict.ts';
import type { StepScaling } from '../replica/step-scaling.ts';

/** A window of the measurements lasts at least this many steps per peer. The first ones are shorter, to find a conflict early. */
const WINDOW_STEPS = 10;
const FIRST_WINDOW_STEPS = 3;

/** Measures the speeds of the peers and the conflict between their shards, and weights a loop's steps by them. */
export class LoopFairness {
  readonly conflict: ShardConflict;
  readonly #node: SwarmNode;
  readonly #batchSize: number | null;
  readonly #work: WorkMeter;
  /** The swarm's step count at which the open window may end. */
  #windowEnd = 0;
  #windowSteps = FIRST_WINDOW_STEPS;

  constructor(node: SwarmNode, parameters: number, batchSize: number | null) {
    this.conflict = new ShardConflict(parameters);
    this.#node = node;
    this.#batchSize = batchSize;
    this.#work = new WorkMeter(node.metrics);
  }

  /** Call when the loop has synced the whole model. */
  endPass(): void {
    const { swarm, members } = this.#node.metrics;
    if (swarm.samples() < this.#windowEnd) return;
    this.#windowEnd = swarm.samples() + this.#windowSteps * members.contributing();
    this.#windowSteps = Math.min(WINDOW_STEPS, this.#windowSteps + 1);
    this.#work.endWindow();
    this.conflict.endWindow();
  }

  /** Returns the factor on the contribution that equal peers with mixed shards would have. */
  weight(scaling: StepScaling): number {
    const others = this.#work
      .speeds()
      .map(({ member, speed }) => ({ steps: speed, batchSize: member.status?.loop?.batchSize ?? null }));
    if (others.length === 0) return 1;
    const conflict = this.conflict.level;
    const own = { steps: 1, batchSize: this.#batchSize };
    return fairWeight({ own, others, scaling, conflict });
  }
}
