import { rotatedSigns } from '../../src/codecs/rotated-signs.ts';
import { Selector } from '../../src/codecs/top-k.ts';
import type { CodeContext, EncodedDelta } from '../../src/codecs/update-code.ts';
import type { Delta, Range } from '../../src/sum/delta.ts';
import type { Random } from '../../src/support/random.ts';
import type { ExchangeConfig } from '../../src/swarm-config.ts';
import type { Replica } from './replica.ts';
import { mass, massWithout } from './residual-age.ts';

/**
 * What publishers ask of `residual`, wherever it lies. Of the replica's own vector they read only what they have asked for.
 */
export interface ResidualEntries {
  /** The sum of the magnitudes of a stretch's entries whose `mask` is not 0; null counts all. */
  mass(range: Range, mask: Uint8Array | null): Promise<number>;
  /** The same of all of them, once a delta of the whole stretch has left. */
  massBehind(range: Range, delta: Delta): Promise<number>;
  /** Positions of about the `wanted` largest entries, ascending; see `Selector`. The replica's `residual` has them, or their means. */
  largest(range: Range, wanted: number, mask: Uint8Array | null): Promise<Uint32Array>;
  /** Has the replica's `residual` hold a stretch as it is. */
  whole(range: Range): Promise<void>;
  /** A rough picture of a stretch, with a bit for so many entries. */
  picture(perBit: number, context: CodeContext): Promise<{ encoded: EncodedDelta; delta: Delta }>;
}

/** Of a replica whose vectors lie in the process' memory. */
export class HostEntries implements ResidualEntries {
  readonly #replica: Replica;
  readonly #random: Random;
  /** Entries of the longest partition. */
  readonly #longest: number;
  #selector: Selector | null = null;

  constructor(replica: Replica, random: Random, { control, partitions }: ExchangeConfig) {
    this.#replica = replica;
    this.#random = random;
    // A setting that is not fixed may become one partition.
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
