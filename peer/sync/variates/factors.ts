import {
  type Announcement,
  factorsLength,
  type LowRankFactors,
  type Sides,
} from '../../../protocols/variates/messages.ts';

/** `sampleOf` evaluates about this many entries, over all tensors together. */
const SAMPLED_ENTRIES = 4096;
/** Multiples of these irrational numbers spread the samples evenly over a matrix. */
const SPREAD = { rows: 0.754877666, columns: 0.569840291 };
/**
 * A mean gradient is an outlier if its norm exceeds the norm of another peer's mean gradient by this factor, perhaps
 * because of a bad batch.
 */
const MAX_RATIO = 4;

/**
 * An announcement with two more fields. `norm` is the norm of its sampled entries. `siteWeight` is the size of its
 * author's data set relative to this peer's, and defaults to 1.
 */
export type Measured = Announcement & { readonly norm: number; readonly siteWeight?: number };

export function measure(announcement: Announcement, sides: readonly Sides[]): Measured {
  return { ...announcement, norm: Math.sqrt(sampleOf(announcement, sides).reduce((sum, each) => sum + each ** 2, 0)) };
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
  const ours = byTensor(own, sides);
  const total = others.reduce((sum, { siteWeight = 1 }) => sum + siteWeight, 1);
  const theirs = others.map((each) => ({
    parts: byTensor(each, sides),
    weight: (strengthOf(own, each) * (each.siteWeight ?? 1)) / total,
  }));
  const terms = ours.map((part, tensor) => {
    const added = theirs
      .map(({ parts, weight }) => ({ part: parts[tensor]!, weight }))
      .filter((each) => each.weight > 0 && each.part.some(Boolean));
    const weight = -added.reduce((sum, each) => sum + each.weight, 0);
    return added.length > 0 && part.some(Boolean) ? [...added, { part, weight }] : [];
  });
  const ranks = sides.map(({ rows, columns }, tensor) =>
    terms[tensor]!.reduce((sum, { part }) => sum + part.length / (rows + columns), 0),
  );
  const values = new Float32Array(factorsLength(ranks, sides));
  let at = 0;
  for (const [tensor, { rows, columns }] of sides.entries()) {
    for (const { part, weight } of terms[tensor]!) {
      values.set(part, at);
      for (const end = at + part.length; at < end; at += rows + columns)
        for (let k = at; k < at + rows; k++) values[k]! *= weight;
    }
  }
  return { ranks, values };
}

/** Evaluates the low-rank approximation of every tensor at a few fixed positions. */
export function sampleOf(factors: LowRankFactors, sides: readonly Sides[]): Float64Array {
  const count = Math.ceil(SAMPLED_ENTRIES / sides.length);
  const sample = new Float64Array(count * sides.length);
  for (const [tensor, part] of byTensor(factors, sides).entries()) {
    const { rows, columns } = sides[tensor]!;
    for (let k = 0; k < Math.min(count, rows * columns); k++) {
      const left = Math.floor(rows * ((k * SPREAD.rows) % 1));
      const right = rows + Math.floor(columns * ((k * SPREAD.columns) % 1));
      for (let at = 0; at < part.length; at += rows + columns)
        sample[count * tensor + k]! += part[at + left]! * part[at + right]!;
    }
  }
  return sample;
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
