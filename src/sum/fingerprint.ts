import { nativeLoop } from '../compute/native-loop.ts';
import * as simd from '../compute/simd/simd.ts';
import { hashedEntries, hashedSum } from '../compute/simd/vectors.ts';
import type { Delta } from './delta.ts';

/**
 * A hash made of two 32-bit lanes. It misses accidental corruption with probability 2^-64, but is not secure against
 * attackers.
 */
export type Fingerprint = readonly [number, number];

export const zeroFingerprint: Fingerprint = [0, 0];

/** Added to the parameter index in the second lane, so that the two lanes use independent coefficients. */
const LANE_OFFSET = 0x9e3779b9;

/**
 * Number of entries whose hash coefficients are cached (8 MiB). Reading them is four times as fast as computing them.
 */
const MAX_CACHED = 2 ** 20;

/** Cached coefficients of both lanes for the most recent seed. All replicas in a process use the same seed. */
let cache = { seed: 0, first: new Int32Array(0), second: new Int32Array(0) };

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
    if (positions === null && offset + values.length > MAX_CACHED) {
      return [hashedSum(values, offset, seed) >>> 0, hashedSum(values, offset + LANE_OFFSET, seed) >>> 0];
    }
    if (positions === null) {
      const { first, second } = cachedWeights(seed, offset + values.length);
      return [weightedSum(values, first.subarray(offset)) >>> 0, weightedSum(values, second.subarray(offset)) >>> 0];
    }
    const lane = (shift: number) => hashedEntries(values, positions, offset + shift, seed) >>> 0;
    return [lane(0), lane(LANE_OFFSET)];
  }
}

const weightedSum = nativeLoop('weightedSum', simd.weightedSum);

/** Returns the cached coefficients, extending the cache to cover `count` entries. */
function cachedWeights(seed: number, count: number): typeof cache {
  if (cache.seed !== seed || cache.first.length < count) {
    const first = new Int32Array(count);
    const second = new Int32Array(count);
    for (let index = 0; index < count; index++) {
      first[index] = firstWeight(index, seed);
      second[index] = secondWeight(index, seed);
    }
    cache = { seed, first, second };
  }
  return cache;
}

function firstWeight(index: number, seed: number): number {
  return oddWeight(index ^ seed);
}

function secondWeight(index: number, seed: number): number {
  return oddWeight((index + LANE_OFFSET) ^ seed);
}

/** MurmurHash3's 32-bit finalizer (Appleby 2011). The result is odd, so multiplying by it loses no bits. */
function oddWeight(key: number): number {
  let h = key | 0;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return (h ^ (h >>> 16)) | 1;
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
