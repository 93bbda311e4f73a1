/**
 * Chooses which partition each round publishes: the one that was published least recently. Ties are broken by a
 * per-peer offset.
 *
 * With a constant number of partitions, this is round-robin. If the number changes, each new partition inherits the
 * longest wait among the old partitions that it overlaps, so that no entry is starved.
 */
export class PartitionSchedule {
  readonly #phase: number;
  /** The round in which each partition was last published, or -1 if it never was. */
  #turns = new Float64Array(1).fill(-1);

  /** @param phase This peer's offset, so that different peers publish different partitions in the same round. */
  constructor(phase: number) {
    this.#phase = phase;
  }

  /** Returns the partition to publish in `round`, and records it as published. */
  next(round: number, partitions: number): number {
    if (partitions !== this.#turns.length) this.#repartition(partitions);
    const first = (round + this.#phase) % partitions;
    let chosen = first;
    for (let k = 1; k < partitions; k++) {
      const candidate = (first + k) % partitions;
      if (this.#turns[candidate]! < this.#turns[chosen]!) chosen = candidate;
    }
    this.#turns[chosen] = round;
    return chosen;
  }

  #repartition(partitions: number): void {
    const turns = new Float64Array(partitions).fill(Number.POSITIVE_INFINITY);
    overlaps(this.#turns.length, partitions, (from, to) => {
      turns[to] = Math.min(turns[to]!, this.#turns[from]!);
    });
    this.#turns = turns;
  }
}

/**
 * Compares two splits of a vector, into `from` and into `to` equal partitions. Calls `visit` for each overlapping pair,
 * with the fraction of the old partition that lies in the new one.
 */
export function overlaps(
  from: number,
  to: number,
  visit: (oldPartition: number, newPartition: number, share: number) => void,
): void {
  // Positions refer to a vector of `from * to` entries, so that all boundaries are integers.
  for (let old = 0, next = 0; old < from && next < to; ) {
    const low = Math.max(old * to, next * from);
    const high = Math.min((old + 1) * to, (next + 1) * from);
    visit(old, next, (high - low) / to);
    if (high === (old + 1) * to) old++;
    if (high === (next + 1) * from) next++;
  }
}
