import { rotatedSigns } from '../../src/codecs/rotated-signs.ts';
import { Selector } from '../../src/codecs/top-k.ts';
import type { CodeContext, EncodedDelta } from '../../src/codecs/update-code.ts';
import type { Delta, Range } from '../../src/sum/delta.ts';
import type { Random } from '../../src/support/random.ts';
import type { ExchangeConfig } from '../../src/swarm-config.ts';
import type { Replica } from './replica.ts';
import { mass, massWithout } from './residual-age.ts';

/**
 * Gives publishers access to the residual, whether it is in host or GPU memory. An entry of `Replica.residual` is valid
 * only after one of these methods has fetched it.
 */
export interface ResidualEntries {
  /** Returns the L1 norm of the residual in `range`, skipping entries whose `mask` is 0. */
  mass(range: Range, mask: Uint8Array | null): Promise<number>;
  /** Returns the L1 norm that the residual in `range` will have after the dense `delta` is subtracted. */
  massBehind(range: Range, delta: Delta): Promise<number>;
  /**
   * Top-k selection: returns the positions of approximately the `wanted` largest entries by magnitude, in ascending
   * order. Afterward, `Replica.residual` holds their values or their means. See `Selector`.
   */
  largest(range: Range, wanted: number, mask: Uint8Array | null): Promise<Uint32Array>;
  /** Makes all entries of `range` available in `Replica.residual`. */
  whole(range: Range): Promise<void>;
  /** Encodes a sketch of the whole range with the trellis codec, using one bit per `perBit` entries. */
  picture(perBit: number, context: CodeContext): Promise<{ encoded: EncodedDelta; delta: Delta }>;
}

/** Reads a residual that is in host memory. */
export class HostEntries implements ResidualEntries {
  readonly #replica: Replica;
  readonly #random: Random;
  /** The length of the longest possible partition. */
  readonly #longest: number;
  #selector: Selector | null = null;

  constructor(replica: Replica, random: Random, { control, partitions }: ExchangeConfig) {
    this.#replica = replica;
    this.#random = random;
    // The controller may reduce the number of partitions to one.
    this.#longest = Math.ceil(replica.size / (control === 'fixed' ? partitions : 1));
  }

  async mass({ low, high }: Range, mask: Uint8Array | null): Promise<number> {
    return mass(this.#replica.residual, low, high, mask);
  }

  async massBehind(_range: Range, { offset, values }: Delta): Promise<number> {
    const { residual, unit } = this.#replica;
    return massWithout(residual.subarray(offset), values, unit);
  }

  async largest(range: Range, wanted: number, mask: Uint8Array | null): Promise<Uint32Array> {
    this.#selector ??= new Selector(this.#longest);
    return this.#selector.select(this.#replica.residual, range, wanted, this.#random, mask);
  }

  async whole(): Promise<void> {}

  async picture(perBit: number, context: CodeContext) {
    return rotatedSigns(perBit).encode(this.#replica.residual, null, context);
  }
}
