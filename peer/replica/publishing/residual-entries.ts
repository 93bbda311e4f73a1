import { TopKSelector } from '../../../src/codecs/top-k.ts';
import { trellisCodec } from '../../../src/codecs/trellis-codec.ts';
import type { CodecContext, EncodedDelta } from '../../../src/codecs/update-codec.ts';
import type { Delta, Range } from '../../../src/sum/delta.ts';
import { SLICE_SIZE } from '../../../src/sum/tensor-layout.ts';
import type { Random } from '../../../src/support/random.ts';
import type { ExchangeConfig } from '../../../src/swarm-config.ts';
import type { Replica } from '../replica.ts';
import { mass, massWithout } from './residual-age.ts';

/**
 * Gives publishers access to the residual, whether it is in host or GPU memory. An entry of `Replica.residual` is valid
 * only after one of these methods has fetched it.
 */
export interface ResidualEntries {
  /** Returns the L1 norm of the residual in `range`, skipping entries whose `mask` is 0. */
  mass(range: Range, mask: Uint8Array | null): Promise<number>;
  /** Returns the L1 norm that the residual in `range` will have after the dense `delta` is subtracted. */
  massAfter(range: Range, delta: Delta): Promise<number>;
  /**
   * Top-k selection: returns the positions of approximately the `wanted` largest entries by magnitude, in ascending
   * order. Afterward, `Replica.residual` holds their values or their means. See `TopKSelector`.
   *
   * @param base The start of the slice from which the range and the positions count. A model on a GPU has one slice.
   */
  topK(range: Range, wanted: number, mask: Uint8Array | null, base?: number): Promise<Uint32Array>;
  /** Makes all entries of `range` available in `Replica.residual`. */
  fetchRange(range: Range): Promise<void>;
  /** Encodes a sketch of the whole range with the trellis codec, using one bit per `perBit` entries. */
  sketch(perBit: number, context: CodecContext): Promise<{ encoded: EncodedDelta; delta: Delta }>;
}

/** Reads a residual that is in host memory. */
export class HostEntries implements ResidualEntries {
  readonly #replica: Replica;
  readonly #random: Random;
  /** The length of the longest possible partition. */
  readonly #longest: number;
  #selector: TopKSelector | null = null;

  constructor(replica: Replica, random: Random, { control, partitions }: ExchangeConfig) {
    this.#replica = replica;
    this.#random = random;
    // The planner gives a learner one partition.
    this.#longest = Math.min(SLICE_SIZE, Math.ceil(replica.size / (control === 'fixed' ? partitions : 1)));
  }

  async mass({ low, high }: Range, mask: Uint8Array | null): Promise<number> {
    return mass(this.#replica.residual, low, high, mask);
  }

  async massAfter(_range: Range, { offset, values }: Delta): Promise<number> {
    const { residual, unit } = this.#replica;
    return massWithout(residual.subarray(offset), values, unit);
  }

  async topK(range: Range, wanted: number, mask: Uint8Array | null, base = 0): Promise<Uint32Array> {
    this.#selector ??= new TopKSelector(this.#longest);
    const residual = this.#replica.residual.subarray(base);
    return this.#selector.select(residual, range, wanted, this.#random, mask?.subarray(base) ?? null);
  }

  async fetchRange(): Promise<void> {}

  async sketch(perBit: number, context: CodecContext) {
    return trellisCodec(perBit).encode(this.#replica.residual, null, context);
  }
}
