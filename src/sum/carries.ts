import type { Delta } from './delta.ts';
import { isWithin, MAX_MAGNITUDE } from './fixed-point.ts';

/** The most entries that may have a carry. Healthy models have a few such weights at most, such as an intercept. */
export const MAX_CARRIES = 2 ** 14;
/** The value of one carry, in fixed-point units. */
export const CARRY = 2 ** 32;

/** The high words of the entries that have left the 32-bit range. An entry's value is `low word + CARRY * high word`. */
export class Carries {
  #words = new Map<number, number>();

  get size(): number {
    return this.#words.size;
  }

  get(index: number): number {
    return this.#words.get(index) ?? 0;
  }

  /** Returns the index and the high word of each entry that has one. */
  entries(): (readonly [number, number])[] {
    return [...this.#words].sort(([a], [b]) => a - b);
  }

  replace(entries: Iterable<readonly [number, number]>): void {
    this.#words = new Map(entries);
  }

  /** Records the carries that adding a dense delta to `sum` will cause. */
  addDense(sum: Int32Array, { offset, values }: Delta): void {
    // A native scan rules out any carry for nearly every update, because its entries are bounded.
    if (isWithin(sum.subarray(offset, offset + values.length), CARRY / 2 - 1 - MAX_MAGNITUDE)) return;
    for (let k = 0; k < values.length; k++) {
      const exact = sum[offset + k]! + values[k]!;
      if (exact !== (exact | 0)) this.add(offset + k, Math.sign(exact));
    }
  }

  /** Records that the low word of an entry has wrapped around, upward (1) or downward (-1). */
  add(index: number, direction: number): void {
    const word = this.get(index) + direction;
    if (word === 0) this.#words.delete(index);
    else if (this.size < MAX_CARRIES || this.#words.has(index)) this.#words.set(index, word);
  }

  /** Adds the carries to a chunk of float weights that begins at `offset`. */
  addTo(weights: Float32Array, offset: number, unit: number): void {
    for (const [index, word] of this.#words) {
      if (index >= offset && index < offset + weights.length) weights[index - offset]! += word * CARRY * unit;
    }
  }
}
