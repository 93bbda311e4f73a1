import { histogramOf } from '../../entropy-coding/entropy.ts';
import { probabilityOf } from '../../entropy-coding/logistic.ts';
import { MAX_LEVELS } from '../coded-tensor.ts';
import { sidesOf } from './grid.ts';
import type { TensorContext } from './tensor-coder.ts';

/** Statistics that the encoder computes in advance and stores in a header of up to three bytes. */
export interface TensorStatistics {
  /** The quantized density: 0 if all entries are pruned, `ALL` if none are, otherwise a value for `densityOf`. */
  readonly density: number;
  /** The side length of the image that the rows form (see `Grid`), or 0 if they have no spatial structure. */
  readonly side: number;
  /** The number of negative codebook values. */
  readonly negatives: number;
}

export const ALL = 255;

/** Converts a quantized density between 0 and `ALL` to a probability scaled by `PROBABILITY_SCALE`. */
export function densityOf(degree: number): number {
  // The probabilities range from 2^-16 to 1 - 2^-16, and each step changes the odds by 9%.
  return probabilityOf(22 * (degree - 128));
}

/**
 * The minimum significance of a correlation, in standard deviations. It is high because dozens of candidates are
 * tested.
 */
const MIN_DEVIATIONS = 4;

/** Computes the header statistics of a tensor. */
export function statisticsOf(codes: Uint8Array, { shape, levels }: TensorContext): TensorStatistics {
  const counts = histogramOf(codes);
  const survivors = codes.length - counts[0]!;
  if (survivors === 0) return { density: 0, side: 0, negatives: 0 };
  const density = survivors === codes.length ? ALL : quantizeDensity(survivors / codes.length);
  const columns = shape.at(-1) ?? 1;
  let best = { side: 0, negatives: betweenPeaks(counts, levels), deviations: MIN_DEVIATIONS };
  for (const side of sidesOf(codes.length / columns)) {
    const cut = neighborAgreement(codes, columns, side, levels);
    if (cut.deviations > best.deviations) best = { side, ...cut };
  }
  return { density, side: best.side, negatives: best.negatives };
}

/** Estimates where zero lies in the codebook, as the point between the most frequent pair of adjacent codes. */
function betweenPeaks(counts: Uint32Array, levels: number): number {
  let best = levels >> 1;
  for (let cut = 1; cut < levels; cut++) {
    if (counts[cut]! + counts[cut + 1]! > counts[best]! + counts[best + 1]!) best = cut;
  }
  return best;
}

function quantizeDensity(share: number): number {
  let degree = 1;
  while (degree < ALL - 1 && densityOf(degree) < share * 2 ** 16) degree++;
  return degree;
}

/**
 * Finds the codebook split at which neighboring pixels, in an image of this size, most often fall on the same side.
 * Also returns how many standard deviations above chance that agreement is. Weights vary smoothly across an image, so
 * the split estimates where zero lies.
 */
function neighborAgreement(codes: Uint8Array, columns: number, side: number, levels: number) {
  // Histograms of the lower and the higher code of each pair of neighbors.
  const lower = new Uint32Array(MAX_LEVELS + 1);
  const higher = new Uint32Array(MAX_LEVELS + 1);
  let pairs = 0;
  const addPair = (code: number, neighbor: number) => {
    if (neighbor === 0) return;
    lower[Math.min(code, neighbor)]!++;
    higher[Math.max(code, neighbor)]!++;
    pairs++;
  };
  const rows = codes.length / columns;
  const channels = rows / (side * side);
  for (let row = 0, at = 0; row < rows; row++) {
    const right = Math.floor(row / channels) % side < side - 1 ? channels * columns : codes.length;
    const down = side * channels * columns;
    for (let column = 0; column < columns; column++, at++) {
      const code = codes[at]!;
      if (code === 0) continue;
      if (at + right < codes.length) addPair(code, codes[at + right]!);
      if (at + down < codes.length) addPair(code, codes[at + down]!);
    }
  }
  let best = { negatives: levels >> 1, deviations: 0 };
  for (let cut = 1, both = 0, either = 0; cut < levels; cut++) {
    both += higher[cut]!;
    either += lower[cut]!;
    const below = (both + either) / (2 * pairs);
    // Subtract the agreement expected of independent neighbors. The excess is twice their covariance.
    const excess = both + pairs - either - pairs * (below * below + (1 - below) * (1 - below));
    const deviations = excess / (2 * below * (1 - below) * Math.sqrt(pairs));
    if (deviations > best.deviations) best = { negatives: cut, deviations };
  }
  return best;
}
