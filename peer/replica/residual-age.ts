import { nativeLoop } from '../../src/compute/native-loop.ts';
import { overlaps } from './partition-schedule.ts';

export interface RoundTimes {
  readonly beganMs: number;
  readonly nowMs: number;
}

/**
 * How long what a publication carries has waited in `residual`. Per partition, the mean time of the steps in it, by
 * mass (the sum of |residual|): steps taken since the last publication count from the middle of that time, what stays
 * of before keeps its own mean. What is sent is taken to be as old as the mean.
 */
export class ResidualAge {
  #mass: Float64Array;
  #meanMs: Float64Array;
  #publishedMs: Float64Array;
  #hasBegun: boolean;

  /** @param sinceMs from when the first steps count; null where that is when the first round began */
  constructor(partitions: number, sinceMs: number | null) {
    this.#mass = new Float64Array(partitions);
    this.#meanMs = new Float64Array(partitions).fill(sinceMs ?? 0);
    this.#publishedMs = new Float64Array(partitions).fill(sinceMs ?? 0);
    this.#hasBegun = sinceMs !== null;
  }

  /** Goes on with another number of partitions: a new one holds its shares of the old ones. */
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
      // Where all is empty the mean stands for nothing.
      meanMs[to]! += mass[to]! > 0 ? (moved / mass[to]!) * (this.#meanMs[from]! - meanMs[to]!) : 0;
      publishedMs[to]! += width * this.#publishedMs[from]!;
    });
    this.#mass = mass;
    this.#meanMs = meanMs;
    this.#publishedMs = publishedMs;
  }

  /**
   * @param massBefore mass of the partition when it is published
   * @param massAfter mass of what stays behind
   * @param round when it began, and when it ends, now
   * @returns mean age of the content, in ms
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

/** Sum of |x| over a stretch, without what is pruned: that never leaves. */
export function mass(values: Float32Array, low: number, high: number, mask: Uint8Array | null = null): number {
  const stretch = values.subarray(low, high);
  return mask === null ? wholeMass(stretch) : maskedMass(stretch, mask.subarray(low, high));
}

const wholeMass = nativeLoop('wholeMass', (values: Float32Array): number => {
  let total = 0;
  for (let i = 0; i < values.length; i++) total += Math.abs(values[i]!);
  return total;
});

const maskedMass = nativeLoop('maskedMass', (values: Float32Array, mask: Uint8Array): number => {
  let total = 0;
  for (let i = 0; i < values.length; i++) if (mask[i] !== 0) total += Math.abs(values[i]!);
  return total;
});

/** What stays of it once values of fixed point have left. */
export const massWithout = nativeLoop(
  'massWithout',
  (entries: Float32Array, values: Int32Array, unit: number): number => {
    let total = 0;
    for (let i = 0; i < values.length; i++) total += Math.abs(entries[i]! - values[i]! * unit);
    return total;
  },
);
