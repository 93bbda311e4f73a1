import { TopKSelector } from '../../../src/codecs/top-k.ts';
import type { ExchangeConfig } from '../../../src/config/swarm-config.ts';
import type { Range } from '../../../src/sum/delta.ts';
import { SLICE_SIZE } from '../../../src/sum/tensor-layout.ts';
import type { Random } from '../../../src/support/random.ts';
import type { Accumulator } from './accumulator.ts';

/** Top-k selection from an accumulator's residual. */
export class ResidualSelector {
  readonly #accumulator: Accumulator;
  readonly #random: Random;
  /** The length of the longest possible partition. */
  readonly #longest: number;
  #selector: TopKSelector | null = null;

  constructor(accumulator: Accumulator, random: Random, { partitions }: ExchangeConfig) {
    this.#accumulator = accumulator;
    this.#random = random;
    this.#longest = Math.min(SLICE_SIZE, Math.ceil(accumulator.size / partitions));
  }

  /**
   * Returns the positions of approximately the `wanted` largest entries by magnitude, in ascending order.
   *
   * @param base The start of the slice from which the range and the positions count.
   */
  topK(range: Range, wanted: number, mask: Uint8Array | null, base = 0): Uint32Array {
    this.#selector ??= new TopKSelector(this.#longest);
    const residual = this.#accumulator.residual.subarray(base);
    return this.#selector.select(residual, range, wanted, this.#random, mask?.subarray(base) ?? null);
  }
}
