import {
  type Announcement,
  factorsLength,
  type LowRankFactors,
  type Sides,
} from '../../../protocols/variates/messages.ts';
import { fractionOf } from '../../../src/support/fraction.ts';

/** `sampleOf` evaluates about this many entries, over all tensors together. */
const SAMPLED_ENTRIES = 4096;
/** Multiples of these irrational numbers spread the samples evenly over a matrix. */
const SPREAD = { rows: 0.754877666, columns: 0.569840291 };
/**
 * A mean gradient is an outlier if its norm exceeds the norm of another peer's mean gradient by this factor, perhaps
 * because of a bad batch.
 */
const MAX_RATIO = 4;

/** An announcement with more fields. */
export interface Measured extends Announcement {
  /** See `sampleOf`. */
  readonly sample: Float64Array;
  /** The norm of that sample. */
  readonly norm: number;
  /** The size of its author's data set relative to this peer's. Defaults to 1. */
  readonly siteWeight?: number;
}

export function measure(announcement: Announcement, sides: readonly Sides[]): Measured {
  const sample = sampleOf(announcement, sides);
  let squares = 0;
  for (let k = 0; k < sample.length; k++) squares += sample[k]! ** 2;
  return { ...announcement, sample, norm: Math.sqrt(squares) };
}

/**
 * Returns the strength of the correction between two peers: the fraction of the difference between their mean gradients
 * that is corrected. It is the mean of their two strengths, reduced if either mean gradient is an outlier.
 */
export function strengthOf(a: Measured, b: Measured): number {
  const likeness = (MAX_RATIO * Math.min(a.norm, b.norm)) / Math.max(a.norm, b.norm) || 0;
  return (Math.min(1, likeness) ** 2 * (a.strength + b.strength)) / 2;
}

/**
 * Returns the correction that a peer adds to its gradients: `weighted mean of all announcements - own announcement`.
 * The weighted corrections of all peers sum to zero, because each pair of peers is symmetric. Both peers use the same
 * strength, and both skip a tensor that either of them has omitted.
 */
export function correctionOf(own: Measured, others: readonly Measured[], sides: readonly Sides[]): LowRankFactors {
  const terms = termsOf(own, others, sides);
  const ranks = terms.map((each, tensor) => each.reduce((sum, { author }) => sum + author.ranks[tensor]!, 0));
  const values = new Float32Array(factorsLength(ranks, sides));
  let at = 0;
  for (const [tensor, { rows, columns }] of sides.entries()) {
    for (const { part, weight } of terms[tensor]!) {
      values.set(part, at);
      for (const end = at + part.length; at < end; at += rows + columns) scale(values, at | 0, (at + rows) | 0, weight);
    }
  }
  return { ranks, values };
}

/** Returns the `sampleOf` a correction, which is cheaper to combine from the announcements' own samples. */
export function sampleOfCorrection(own: Measured, others: readonly Measured[], sides: readonly Sides[]): Float64Array {
  const sample = new Float64Array(own.sample.length);
  const count = sample.length / sides.length;
  for (const [tensor, terms] of termsOf(own, others, sides).entries())
    for (const { author, weight } of terms)
      for (let k = count * tensor; k < count * (tensor + 1); k++) sample[k]! += weight * author.sample[k]!;
  return sample;
}

interface Term {
  readonly author: Measured;
  /** The author's factors of one tensor. */
  readonly part: Float32Array;
  readonly weight: number;
}

/** Returns the terms of each tensor's correction. */
function termsOf(own: Measured, others: readonly Measured[], sides: readonly Sides[]): Term[][] {
  const total = others.reduce((sum, { siteWeight = 1 }) => sum + siteWeight, 1);
  const theirs = others.map((author) => ({
    author,
    parts: byTensor(author, sides),
    weight: (strengthOf(own, author) * (author.siteWeight ?? 1)) / total,
  }));
  return byTensor(own, sides).map((part, tensor) => {
    const added = theirs
      .map(({ author, parts, weight }) => ({ author, part: parts[tensor]!, weight }))
      .filter((each) => each.weight > 0 && each.part.some(Boolean));
    const weight = -added.reduce((sum, each) => sum + each.weight, 0);
    return added.length > 0 && part.some(Boolean) ? [...added, { author: own, part, weight }] : [];
  });
}

function scale(values: Float32Array, low: number, high: number, factor: number): void {
  for (let k = low; k < high; k++) values[k]! *= factor;
}

/** Evaluates the low-rank approximation of every tensor at a few fixed positions. */
export function sampleOf(factors: LowRankFactors, sides: readonly Sides[]): Float64Array {
  const count = Math.ceil(SAMPLED_ENTRIES / sides.length);
  const sample = new Float64Array(count * sides.length);
  for (const [tensor, part] of byTensor(factors, sides).entries())
    sampleMatrix(sample.subarray(count * tensor, count * (tensor + 1)), part, sides[tensor]!);
  return sample;
}

function sampleMatrix(sample: Float64Array, part: Float32Array, { rows, columns }: Sides): void {
  // Sides that are doubles would make the inner loop several times slower.
  const stride = (rows + columns) | 0;
  for (let k = 0; k < Math.min(sample.length, rows * columns); k++) {
    const left = (rows * fractionOf(k * SPREAD.rows)) | 0;
    const right = (rows + Math.floor(columns * fractionOf(k * SPREAD.columns))) | 0;
    let entry = 0;
    for (let at = 0; at < part.length; at += stride) entry += part[at + left]! * part[at + right]!;
    sample[k] = entry;
  }
}

/** Splits factors into a view for each tensor. */
export function byTensor({ ranks, values }: LowRankFactors, sides: readonly Sides[]): Float32Array[] {
  let end = 0;
  return sides.map(({ rows, columns }, tensor) => {
    const start = end;
    end += ranks[tensor]! * (rows + columns);
    return values.subarray(start, end);
  });
}
