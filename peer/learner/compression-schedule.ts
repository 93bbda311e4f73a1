import { ALTERNATE_TO, PRUNE_FROM, REFRESHES } from '../../src/compression/schedule.ts';
import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import type { Members } from '../membership/members.ts';

/** A model that starts at its target needs time to recover from pruning too, so a refresh has at least this many steps. */
const MIN_REFRESH_STEPS = 4;

/**
 * Places the schedule of pruning and quantization in a run. It spans the sample limit, unless the dense weights reach the
 * target early. The rest of it then starts at once, and takes as many samples as they did.
 */
export class CompressionSchedule {
  /** The swarm's sample count at which the dense weights reached the target, or null if they have not. */
  earlyStart: number | null = null;
  readonly #config: SwarmConfig;

  constructor(config: SwarmConfig) {
    this.#config = config;
  }

  /** The samples that the whole schedule takes at its current pace. */
  get samples(): number {
    const { limits, peers, batchSize } = this.#config;
    if (this.earlyStart === null) return limits.samples;
    const least = MIN_REFRESH_STEPS * REFRESHES * peers * batchSize;
    return Math.min(limits.samples, Math.max(least, this.earlyStart / (1 - PRUNE_FROM)));
  }

  /** Returns the completed fraction. After an early start it may exceed 1, so that masks and codebooks stay up to date. */
  progress(swarmSamples: number): number {
    const { earlyStart } = this;
    const { limits } = this.#config;
    if (earlyStart === null || swarmSamples < earlyStart) return Math.min(1, swarmSamples / limits.samples);
    return Math.max(PRUNE_FROM, earlyStart / limits.samples) + (swarmSamples - earlyStart) / this.samples;
  }

  /**
   * Returns the sample count at which the replicas are next due to be complete. If the run goes on after an early start,
   * a replica has missed the target. The end then moves to twice as many samples, so that private fine-tuning stays short.
   */
  end(swarmSamples: number): number {
    const { limits } = this.#config;
    // The peers need some time to vote.
    const votingSamples = (1 - ALTERNATE_TO) * this.samples;
    let end = this.#firstEnd;
    while (end < limits.samples && swarmSamples > end + votingSamples) end = Math.min(limits.samples, 2 * end);
    return end;
  }

  /** Returns by how many samples `end` has moved. */
  extension(swarmSamples: number): number {
    return this.end(swarmSamples) - this.#firstEnd;
  }

  get #firstEnd(): number {
    const { earlyStart } = this;
    if (earlyStart === null) return this.#config.limits.samples;
    return Math.max(1, earlyStart + (1 - this.progress(earlyStart)) * this.samples);
  }

  /** Adopts the earliest start of any peer, so that the masks agree. */
  follow(members: Members): void {
    for (const { status } of members.all()) {
      const start = status?.compressionStart;
      if (start !== undefined) this.earlyStart = Math.min(start, this.earlyStart ?? start);
    }
  }
}
