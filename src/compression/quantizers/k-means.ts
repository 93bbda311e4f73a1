import type { Random } from '../../support/random.ts';
import type { Quantizer } from './quantizer.ts';

/** Lloyd's iterations from a fresh start; hardly anything moves after these. */
const FRESH_SWEEPS = 30;

/** From a former codebook on, which is nearly right. */
const REFINING_SWEEPS = 2;

/** Where the centroids of k-means begin (Han et al., Deep Compression, ICLR 2016, section 3.1). */
type Start = (sorted: Float32Array, levels: number) => Float32Array;

/** Equal steps from the smallest value to the largest: large weights are few, and keep centroids of their own. */
export const linearKMeans = kMeansFrom('k-means', evenSteps);

function evenSteps(sorted: Float32Array, levels: number): Float32Array {
  const [least, most] = [sorted[0]!, sorted.at(-1)!];
  return Float32Array.from({ length: levels }, (_, k) => least + ((k + 0.5) * (most - least)) / levels);
}

/** The means of equal intervals of what is not pruned (Tung, Mori, CLIP-Q, CVPR 2018): one iteration from even steps. */
export const intervalMeans: Quantizer = {
  name: 'clip-q',
  codebook(values, levels) {
    const sorted = values.slice().sort();
    return fewDifferent(sorted, levels) ?? refine(sorted, evenSteps(sorted, levels), 1);
  },
};

/** Equal steps of the cumulative distribution. */
export const densityKMeans = kMeansFrom('k-means-by-density', (sorted, levels) =>
  Float32Array.from({ length: levels }, (_, k) => sorted[Math.floor(((k + 0.5) * sorted.length) / levels)]!),
);

/** Values drawn at random (Forgy). */
export function forgyKMeans(random: Random): Quantizer {
  return kMeansFrom('k-means-at-random', (sorted, levels) =>
    Float32Array.from({ length: levels }, () => sorted[random.below(sorted.length)]!).sort(),
  );
}

function kMeansFrom(name: string, start: Start): Quantizer {
  return {
    name,
    codebook(values, levels) {
      const sorted = values.slice().sort();
      return fewDifferent(sorted, levels) ?? refine(sorted, start(sorted, levels), FRESH_SWEEPS);
    },
    renewed(values, levels, former) {
      if (former.length !== levels) return this.codebook(values, levels);
      return refine(values.slice().sort(), former, REFINING_SWEEPS);
    },
  };
}

/** The different ones among values in their order, where there are `most` at the most; else null, which is found out soon. */
function fewDifferent(sorted: Float32Array, most: number): Float32Array | null {
  const different: number[] = [];
  for (const value of sorted) {
    if (value === different.at(-1)) continue;
    if (different.length === most) return null;
    // No negative zero.
    different.push(value + 0);
  }
  return Float32Array.from(different);
}

/**
 * Lloyd's iterations over `sorted` (ascending) from an ascending codebook on. Centroids that nothing is nearest to stay where
 * they are: weights that grow may find them. With sums kept over the sorted values a sweep costs a search a centroid.
 */
export function refine(sorted: Float32Array, codebook: Float32Array, sweeps: number): Float32Array {
  const sums = new Float64Array(sorted.length + 1);
  for (let i = 0; i < sorted.length; i++) sums[i + 1] = sums[i]! + sorted[i]!;
  let centroids = codebook;
  for (let sweep = 0; sweep < sweeps; sweep++) {
    let from = 0;
    const next = centroids.map((centroid, k) => {
      const edge = k + 1 < centroids.length ? (centroid + centroids[k + 1]!) / 2 : Number.POSITIVE_INFINITY;
      const [first, end] = [from, firstAbove(sorted, edge, from)];
      from = end;
      return end > first ? (sums[end]! - sums[first]!) / (end - first) : centroid;
    });
    const settled = next.every((value, k) => value === centroids[k]);
    centroids = next;
    if (settled) break;
  }
  return Float32Array.from(new Set(centroids)).sort();
}

/** Index of the first value above `edge`, from `from` on. */
function firstAbove(sorted: Float32Array, edge: number, from: number): number {
  let [low, high] = [from, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]! > edge) high = middle;
    else low = middle + 1;
  }
  return low;
}
