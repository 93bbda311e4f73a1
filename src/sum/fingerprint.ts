import { nativeLoop } from '../compute/native-loop.ts';
import type { Delta } from './delta.ts';

/** Two 32-bit lanes: an accident that cancels in both has a chance of 2^-64. It finds accidents, not attackers. */
export type Fingerprint = readonly [number, number];

export const zeroFingerprint: Fingerprint = [0, 0];

/** Added to the index of a parameter in the second lane, so that the lanes weigh it independently. */
const LANE_OFFSET = 0x9e3779b9;

/** Entries whose weights are kept, in 8 MiB: read in their order they come four times as fast as they are made. */
const MOST_KEPT = 2 ** 20;

/** Both lanes' weights of the first entries, for the seed that was last asked for: all replicas of a process have one. */
let kept = { seed: 0, first: new Int32Array(0), second: new Int32Array(0) };

/** Of dense deltas, which nobody changes. */
const hashes = new WeakMap<Delta, { readonly seed: number; readonly fingerprint: Fingerprint }>();

/**
 * A linear hash of an integer vector: per lane, the sum of `x[i] * weight(i)` modulo 2^32, every weight odd. Linear
 * means `hash(a + b) = hash(a) + hash(b)`, so k changed entries cost O(k).
 */
export class LinearHash {
  readonly #seed: number;

  /** @param seed equal at all peers of a run */
  constructor(seed: number) {
    this.#seed = seed | 0;
  }

  /** Hash of a whole vector. */
  ofVector(values: Int32Array): Fingerprint {
    return this.#hash({ positions: null, offset: 0, values });
  }

  /** Hash of what a delta adds. A dense one is hashed once, for all replicas of the process that apply it. */
  ofDelta(delta: Delta): Fingerprint {
    if (delta.positions !== null) return this.#hash(delta);
    const known = hashes.get(delta);
    if (known?.seed === this.#seed) return known.fingerprint;
    const fingerprint = this.#hash(delta);
    hashes.set(delta, { seed: this.#seed, fingerprint });
    return fingerprint;
  }

  #hash({ positions, offset, values }: Delta): Fingerprint {
    let [first, second, read] = [0, 0, 0];
    if (positions === null) {
      const weights = keptWeights(this.#seed, offset + values.length);
      read = Math.max(0, Math.min(values.length, weights.first.length - offset));
      first = weightedSum(values.subarray(0, read), weights.first.subarray(offset));
      second = weightedSum(values.subarray(0, read), weights.second.subarray(offset));
    }
    for (let k = read; k < values.length; k++) {
      const index = positions === null ? offset + k : positions[k]!;
      first = (first + Math.imul(values[k]!, firstWeight(index, this.#seed))) | 0;
      second = (second + Math.imul(values[k]!, secondWeight(index, this.#seed))) | 0;
    }
    return [first >>> 0, second >>> 0];
  }
}

/** Modulo 2^32. */
const weightedSum = nativeLoop('weightedSum', (values: Int32Array, weights: Int32Array): number => {
  let sum = 0;
  for (let i = 0; i < values.length; i++) sum = (sum + Math.imul(values[i]!, weights[i]!)) | 0;
  return sum;
});

/** Of so many entries from the first one on, or of as many as are kept. */
function keptWeights(seed: number, entries: number): typeof kept {
  const count = Math.min(entries, MOST_KEPT);
  if (kept.seed !== seed || kept.first.length < count) {
    const [first, second] = [new Int32Array(count), new Int32Array(count)];
    for (let index = 0; index < count; index++) {
      first[index] = firstWeight(index, seed);
      second[index] = secondWeight(index, seed);
    }
    kept = { seed, first, second };
  }
  return kept;
}

function firstWeight(index: number, seed: number): number {
  return oddWeight(index ^ seed);
}

function secondWeight(index: number, seed: number): number {
  return oddWeight((index + LANE_OFFSET) ^ seed);
}

/** MurmurHash3's 32-bit finaliser (Appleby 2011), made odd so that no bit of a value is lost. */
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

/** Sixteen hexadecimal digits. */
export function formatFingerprint(fingerprint: Fingerprint): string {
  return fingerprint.map((lane) => lane.toString(16).padStart(8, '0')).join('');
}
