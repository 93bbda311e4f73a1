import { overlaps } from './publishing/partition-schedule.ts';

export interface RoundTimes {
  readonly beganMs: number;
  readonly nowMs: number;
}

/**
 * Estimates how long published values have waited in the residual.
 *
 * For each partition, it tracks the mean time at which the steps were taken, weighted by mass (L1 norm). New steps are
 * dated midway between the previous publication and now. Published values are assumed to have the mean age.
 */
export class ResidualAge {
  #mass: Float64Array;
  #meanMs: Float64Array;
  #publishedMs: Float64Array;
  #hasBegun: boolean;

  /** @param sinceMs The time at which the residual began to accumulate, or null for the start of the first round. */
  constructor(partitions: number, sinceMs: number | null) {
    this.#mass = new Float64Array(partitions);
    this.#meanMs = new Float64Array(partitions).fill(sinceMs ?? 0);
    this.#publishedMs = new Float64Array(partitions).fill(sinceMs ?? 0);
    this.#hasBegun = sinceMs !== null;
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

/** Returns the L1 norm of `values` from `low` up to `high`. Skips pruned entries, because they are never published. */
export function mass(values: Float32Array, low: number, high: number, mask: Uint8Array | null = null): number {
  let total = 0;
  for (let i = low; i < high; i++) if (mask === null || mask[i] !== 0) total += Math.abs(values[i]!);
  return total;
}

/** Returns the L1 norm of `entries - values * unit`. */
export function massWithout(entries: Float32Array, values: Int32Array, unit: number): number {
  let total = 0;
  for (let i = 0; i < values.length; i++) total += Math.abs(entries[i]! - values[i]! * unit);
  return total;
}
