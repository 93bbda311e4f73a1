import type { Random } from '../../support/random.ts';
import type { Quantizer } from './quantizer.ts';

/** Lloyd iterations for a new codebook. The centroids barely move after this many. */
const FRESH_SWEEPS = 30;

/** Lloyd iterations when starting from the previous codebook. */
const REFINING_SWEEPS = 2;

/** Chooses the initial k-means centroids (Han et al., Deep Compression, ICLR 2016, section 3.1). */
type Initializer = (sorted: Float32Array, levels: number) => Float32Array;

/** K-means with evenly spaced initial centroids, which lets the few large weights keep their own centroids. */
export const linearKMeans = kMeansFrom('k-means', evenSteps);

function evenSteps(sorted: Float32Array, levels: number): Float32Array {
  const least = sorted[0]!;
  const most = sorted.at(-1)!;
  return Float32Array.from({ length: levels }, (_, k) => least + ((k + 0.5) * (most - least)) / levels);
}

/** CLIP-Q (Tung and Mori, CVPR 2018): splits the unpruned weights into equal-width intervals and uses their means. */
export const intervalMeans: Quantizer = {
  name: 'clip-q',
  codebook(values, levels) {
    const sorted = values.slice().sort();
    return distinctUpTo(sorted, levels) ?? refine(sorted, evenSteps(sorted, levels), 1);
  },
};

/** K-means with initial centroids at evenly spaced quantiles. */
export const densityKMeans = kMeansFrom('k-means-by-density', (sorted, levels) =>
  Float32Array.from({ length: levels }, (_, k) => sorted[Math.floor(((k + 0.5) * sorted.length) / levels)]!),
);

/** K-means with randomly chosen weights as the initial centroids (Forgy initialization). */
export function forgyKMeans(random: Random): Quantizer {
  return kMeansFrom('k-means-at-random', (sorted, levels) =>
    Float32Array.from({ length: levels }, () => sorted[random.below(sorted.length)]!).sort(),
  );
}

function kMeansFrom(name: string, start: Initializer): Quantizer {
  return {
    name,
    codebook(values, levels) {
      const sorted = values.slice().sort();
      return distinctUpTo(sorted, levels) ?? refine(sorted, start(sorted, levels), FRESH_SWEEPS);
    },
    refit(values, levels, previous) {
      if (previous.length !== levels) return this.codebook(values, levels);
      return refine(values.slice().sort(), previous, REFINING_SWEEPS);
    },
  };
}

/** Returns the distinct values of a sorted array, or null if there are more than `most`. */
function distinctUpTo(sorted: Float32Array, most: number): Float32Array | null {
  const distinct: number[] = [];
  for (const value of sorted) {
    if (value === distinct.at(-1)) continue;
    if (distinct.length === most) return null;
    // Adding 0 converts -0 to 0.
    distinct.push(value + 0);
  }
  return Float32Array.from(distinct);
}

/**
 * Runs Lloyd's algorithm on `sorted`, starting from `codebook`. Both must be ascending. An empty cluster keeps its
 * centroid, because weights may later grow toward it. With prefix sums, an iteration costs one binary search per
 * centroid.
 */
export function refine(sorted: Float32Array, codebook: Float32Array, sweeps: number): Float32Array {
  const sums = new Float64Array(sorted.length + 1);
  for (let i = 0; i < sorted.length; i++) sums[i + 1] = sums[i]! + sorted[i]!;
  let centroids = codebook;
  for (let sweep = 0; sweep < sweeps; sweep++) {
    let from = 0;
    const next = centroids.map((centroid, k) => {
      const edge = k + 1 < centroids.length ? (centroid + centroids[k + 1]!) / 2 : Number.POSITIVE_INFINITY;
      const first = from;
      const end = firstAbove(sorted, edge, from);
      from = end;
      return end > first ? (sums[end]! - sums[first]!) / (end - first) : centroid;
    });
    const settled = next.every((value, k) => value === centroids[k]);
    centroids = next;
    if (settled) break;
  }
  return Float32Array.from(new Set(centroids)).sort();
}

/** Returns the index of the first value greater than `edge`, searching from index `from`. */
function firstAbove(sorted: Float32Array, edge: number, from: number): number {
  let low = from;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]! > edge) high = middle;
    else low = middle + 1;
  }
  return low;
}
