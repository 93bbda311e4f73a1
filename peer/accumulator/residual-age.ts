import { type Delta, partitionRange } from '../../src/sum/delta.ts';
import { requireFinite } from '../../src/sum/fixed-point.ts';
import type { Accumulator } from './vectors/accumulator.ts';
import { massAround } from './vectors/residual-survey.ts';

export interface RoundTimes {
  readonly beganMs: number;
  readonly nowMs: number;
}

export interface ResidualMeasures {
  /** The mean time that the published values waited in the residual. */
  readonly residualMs: number;
  /** The fraction of the partition's residual, by L1 norm, that is not published. Omitted if it is not measured. */
  readonly residualShare?: number;
}

/**
 * Estimates how long published values have waited in the residual.
 *
 * For each partition, it tracks the mean time at which the steps were taken, weighted by mass (L1 norm). New steps are
 * dated midway between the previous publication and now. Published values are assumed to have the mean age.
 */
export class ResidualAge {
  #mass = new Float64Array(1);
  #meanMs = new Float64Array(1);
  #publishedMs = new Float64Array(1);
  #hasBegun = false;

  /**
   * Measures an update that is about to be published. Throws TRAINING_DIVERGED if its partition is not finite.
   *
   * @param mask Contains 0 for each pruned entry.
   */
  measure(
    accumulator: Accumulator,
    {
      partition,
      partitions,
      delta,
    }: { readonly partition: number; readonly partitions: number; readonly delta: Delta },
    times: RoundTimes,
    mask: Uint8Array | null = null,
  ): ResidualMeasures {
    const { before, after } = massAround(
      accumulator,
      partitionRange(partition, partitions, accumulator.size),
      delta,
      mask,
    );
    requireFinite(before);
    this.repartition(partitions);
    return {
      residualMs: this.publish(partition, before, after, times),
      residualShare: before > 0 ? after / before : 0,
    };
  }

  /** Changes the number of partitions. Each new partition inherits from the old ones in proportion to the overlap. */
  repartition(partitions: number): void {
    const former = this.#mass.length;
    if (partitions === former) return;
    const mass = new Float64Array(partitions);
    const meanMs = new Float64Array(partitions);
    const publishedMs = new Float64Array(partitions);
    overlaps(former, partitions, (from, to, share) => {
      const moved = share * this.#mass[from]!;
      const width = (share * partitions) / former;
      mass[to]! += moved;
      // An empty partition has no mean time.
      meanMs[to]! += mass[to]! > 0 ? (moved / mass[to]!) * (this.#meanMs[from]! - meanMs[to]!) : 0;
      publishedMs[to]! += width * this.#publishedMs[from]!;
    });
    this.#mass = mass;
    this.#meanMs = meanMs;
    this.#publishedMs = publishedMs;
  }

  /**
   * Records a publication and returns the mean age of its values in milliseconds.
   *
   * @param massBefore The L1 norm of the partition before publishing.
   * @param massAfter The L1 norm of the partition after publishing.
   */
  publish(partition: number, massBefore: number, massAfter: number, { beganMs, nowMs }: RoundTimes): number {
    if (!this.#hasBegun) this.#publishedMs.fill(beganMs);
    this.#hasBegun = true;
    const stays = Math.min(massBefore, this.#mass[partition]!);
    const middleMs = (this.#publishedMs[partition]! + nowMs) / 2;
    const share = massBefore > 0 ? stays / massBefore : 0;
    const meanMs = share * this.#meanMs[partition]! + (1 - share) * middleMs;
    this.#mass[partition] = massAfter;
    this.#meanMs[partition] = meanMs;
    this.#publishedMs[partition] = nowMs;
    return Math.max(0, nowMs - meanMs);
  }
}

/**
 * Compares two splits of a vector, into `from` and into `to` equal partitions. Calls `visit` for each overlapping pair,
 * with the fraction of the old partition that lies in the new one.
 */
function overlaps(
  from: number,
  to: number,
  visit: (oldPartition: number, newPartition: number, share: number) => void,
): void {
  // Positions refer to a vector of `from * to` entries, so that all boundaries are integers.
  for (let old = 0, next = 0; old < from && next < to;) {
    const low = Math.max(old * to, next * from);
    const high = Math.min((old + 1) * to, (next + 1) * from);
    visit(old, next, (high - low) / to);
    if (high === (old + 1) * to) old++;
    if (high === (next + 1) * from) next++;
  }
}
