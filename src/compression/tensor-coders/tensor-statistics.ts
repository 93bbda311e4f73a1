import { countsOf } from '../../entropy-coding/entropy.ts';
import { probabilityOf } from '../../entropy-coding/logistic.ts';
import { MAX_LEVELS } from '../model/coded-tensor.ts';
import { sidesOf } from './grid.ts';
import type { TensorContext } from './tensor-coder.ts';

/** What a coder finds out about a tensor beforehand and tells in three bytes. */
export interface TensorStatistics {
  /** How many entries survive: 0 for none, `ALL`, or a degree between them. */
  readonly density: number;
  /** Lines and columns of the picture that the rows are (see `Grid`); 0 where they have no order. */
  readonly side: number;
  /** Values of the codebook below zero. */
  readonly negatives: number;
}

export const ALL = 255;

/** The probability, out of `CERTAIN`, that an entry survives; `degree` lies between 0 and `ALL`. */
export function densityOf(degree: number): number {
  // From 2^-16 to 1 - 2^-16, each step 9 % in the odds.
  return probabilityOf(22 * (degree - 128));
}

/** A correlation of fewer standard deviations may be chance: one of some dozens is the highest. */
const LEAST_DEVIATIONS = 4;

/** Surveys the codes of a tensor. */
export function survey(codes: Uint8Array, { shape, levels }: TensorContext): TensorStatistics {
  const counts = countsOf(codes);
  const survivors = codes.length - counts[0]!;
  if (survivors === 0) return { density: 0, side: 0, negatives: 0 };
  const density = survivors === codes.length ? ALL : degreeOf(survivors / codes.length);
  const columns = shape.at(-1) ?? 1;
  let best = { side: 0, negatives: betweenPeaks(counts, levels), deviations: LEAST_DEVIATIONS };
  for (const side of sidesOf(codes.length / columns)) {
    const cut = likeness(codes, columns, side, levels);
    if (cut.deviations > best.deviations) best = { side, ...cut };
  }
  return { density, side: best.side, negatives: best.negatives };
}

/** Where zero most likely is, by the counts alone: the values on both sides of it are the most frequent. */
function betweenPeaks(counts: Uint32Array, levels: number): number {
  let best = levels >> 1;
  for (let cut = 1; cut < levels; cut++) {
    if (counts[cut]! + counts[cut + 1]! > counts[best]! + counts[best + 1]!) best = cut;
  }
  return best;
}

function degreeOf(share: number): number {
  let degree = 1;
  while (degree < ALL - 1 && densityOf(degree) < share * 2 ** 16) degree++;
  return degree;
}

/**
 * Where to cut the codebook in two so that neighbors in a picture of this side lie most often on the same side of the
 * cut, and how many standard deviations that is above chance. Weights change smoothly, so the cut is at zero.
 */
function likeness(codes: Uint8Array, columns: number, side: number, levels: number) {
  // Pairs of neighbors by the lower and by the higher of their codes.
  const lower = new Uint32Array(MAX_LEVELS + 1);
  const higher = new Uint32Array(MAX_LEVELS + 1);
  let pairs = 0;
  const rows = codes.length / columns;
  const channels = rows / (side * side);
  for (let row = 0, at = 0; row < rows; row++) {
    const right = Math.floor(row / channels) % side < side - 1 ? channels * columns : codes.length;
    const down = side * channels * columns;
    for (let column = 0; column < columns; column++, at++) {
      const code = codes[at]!;
      if (code === 0) continue;
      for (const neighbor of [codes[at + right], codes[at + down]]) {
        if (neighbor === undefined || neighbor === 0) continue;
        lower[Math.min(code, neighbor)]!++;
        higher[Math.max(code, neighbor)]!++;
        pairs++;
      }
    }
  }
  let best = { negatives: levels >> 1, deviations: 0 };
  for (let cut = 1, both = 0, either = 0; cut < levels; cut++) {
    both += higher[cut]!;
    either += lower[cut]!;
    const below = (both + either) / (2 * pairs);
    // Of two independent neighbors; what is beyond that is twice their covariance.
    const excess = both + pairs - either - pairs * (below * below + (1 - below) * (1 - below));
    const deviations = excess / (2 * below * (1 - below) * Math.sqrt(pairs));
    if (deviations > best.deviations) best = { negatives: cut, deviations };
  }
  return best;
}
