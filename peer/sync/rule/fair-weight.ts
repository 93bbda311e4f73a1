import type { StepScaling } from '../../accumulator/step-scaling.ts';

/** A larger weight would make single steps of a very slow peer long enough to unsettle the others. */
export const MAX_WEIGHT = 4;
/** No count or batch size that another peer announces can silence this one. */
const MIN_WEIGHT = 1 / 16;
/** The normalized steps of conflicting shards are averaged and mostly cancel each other, so they count up to this many times. */
const CONFLICT_BOOST = 3;

/** The recent work of one peer. */
export interface Work {
  readonly steps: number;
  /** Null if it is not known. */
  readonly batchSize: number | null;
}

export interface WeightConditions {
  readonly own: Work;
  /** The other peers that are training. */
  readonly others: readonly Work[];
  readonly scaling: StepScaling;
  /** See `ShardConflict.level`. */
  readonly conflict: number;
}

/**
 * Returns the factor on a peer's contribution. With mixed shards every sample counts alike, and with conflicting ones
 * every shard does. See peer/accumulator/README.md.
 */
export function fairWeight({ own, others, scaling, conflict }: WeightConditions): number {
  const all = [own, ...others];
  const total = (of: (work: Work) => number) => all.reduce((sum, work) => sum + of(work), 0);
  const steps = total((work) => work.steps);
  // A normalized step already grows with the square root of its batch.
  const exponent = all.some(({ batchSize }) => batchSize === null) ? 0 : scaling === 'linear' ? 1 : 0.5;
  const sizeOf = ({ batchSize }: Work) => (batchSize ?? 1) ** exponent;
  const bySample = (sizeOf(own) * steps) / total((work) => work.steps * sizeOf(work));
  const byShard = steps / all.length / own.steps;
  const weight = bySample + conflict * (byShard - bySample);
  const boost = scaling === 'linear' ? 1 : 1 + conflict * (Math.min(all.length, CONFLICT_BOOST) - 1);
  return boost * Math.max(MIN_WEIGHT, Math.min(MAX_WEIGHT, weight));
}
