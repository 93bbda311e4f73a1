import { hashedEntries, hashedSum } from '../kernels/vectors.ts';
import type { Delta } from './delta.ts';

/**
 * A hash made of two 32-bit lanes. It misses accidental corruption with probability 2^-64, but is not secure against
 * attackers.
 */
export type Fingerprint = readonly [number, number];

export const zeroFingerprint: Fingerprint = [0, 0];

/** Added to the parameter index in the second lane, so that the two lanes use independent coefficients. */
const LANE_OFFSET = 0x9e3779b9;

/** Cached hashes of dense deltas, which are immutable. */
const hashes = new WeakMap<Delta, { readonly seed: number; readonly fingerprint: Fingerprint }>();

/**
 * A linear hash of an integer vector. Each lane is the sum of `x[i] * weight(i)` modulo 2^32, with odd coefficients.
 * Because `hash(a + b) = hash(a) + hash(b)`, updating the hash for k changed entries costs O(k).
 */
export class LinearHash {
  readonly #seed: number;

  /** @param seed Must be the same on all peers of a run. */
  constructor(seed: number) {
    this.#seed = seed | 0;
  }

  /** Returns the hash of a whole vector. */
  ofVector(values: Int32Array): Fingerprint {
    return this.#hash({ positions: null, offset: 0, values });
  }

  /** Returns the hash of a delta. A dense delta is hashed only once for all replicas in the process. */
  ofDelta(delta: Delta): Fingerprint {
    if (delta.positions !== null) return this.#hash(delta);
    const known = hashes.get(delta);
    if (known?.seed === this.#seed) return known.fingerprint;
    const fingerprint = this.#hash(delta);
    hashes.set(delta, { seed: this.#seed, fingerprint });
    return fingerprint;
  }

  #hash({ positions, offset, values }: Delta): Fingerprint {
    const seed = this.#seed;
    const lane = (shift: number) =>
      (positions === null
        ? hashedSum(values, offset + shift, seed)
        : hashedEntries(values, positions, offset + shift, seed)) >>> 0;
    return [lane(0), lane(LANE_OFFSET)];
  }
}

export function addFingerprints(a: Fingerprint, b: Fingerprint): Fingerprint {
  return [(a[0] + b[0]) >>> 0, (a[1] + b[1]) >>> 0];
}

export function sameFingerprint(a: Fingerprint, b: Fingerprint): boolean {
  return a[0] === b[0] && a[1] === b[1];
}

/** Formats a fingerprint as 16 hexadecimal digits. */
export function formatFingerprint(fingerprint: Fingerprint): string {
  return fingerprint.map((lane) => lane.toString(16).padStart(8, '0')).join('');
}
