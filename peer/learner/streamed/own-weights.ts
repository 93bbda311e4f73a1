import { writeFloats } from '../../../src/compute/simd/elementwise.ts';
import { addScaled } from '../../../src/compute/vectors.ts';
import type { Fingerprint } from '../../../src/sum/fingerprint.ts';
import { LinearHash } from '../../../src/sum/fingerprint.ts';
import { fixedPointUnit } from '../../../src/sum/fixed-point.ts';
import type { SwarmConfig } from '../../../src/swarm-config.ts';
import { Replica } from '../../replica/replica.ts';

/** A copy of the shared sum, and of what a peer has added to it in private. */
export interface SharedCopy {
  readonly sum: Int32Array;
  readonly offset: Float32Array | null;
}

/**
 * The weights that a learner keeps under the default exchange. They take the form of a replica that publishes nothing, so
 * that one learner serves every strategy: the sum stays zero, and the residual holds the weights themselves.
 */
export class OwnWeights extends Replica {
  /** The latest copy that the peer has sent. */
  shared: SharedCopy;
  readonly #hash: LinearHash;

  constructor(start: Int32Array, { seed, exchange }: SwarmConfig) {
    super(new Int32Array(start.length), {
      unit: fixedPointUnit(exchange.latticeBits),
      origin: 'learner/0',
      hashSeed: seed,
    });
    this.shared = { sum: start, offset: null };
    this.#hash = new LinearHash(seed);
  }

  get values(): Float32Array {
    return this.residual;
  }

  override fingerprint(): Fingerprint {
    return this.#hash.ofVector(this.shared.sum);
  }

  override readShared(into: Float32Array): void {
    const { sum, offset } = this.shared;
    writeFloats(into, sum, this.unit);
    if (offset !== null) addScaled(into, offset, 1);
  }
}
