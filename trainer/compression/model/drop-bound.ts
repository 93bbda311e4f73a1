import type { MetricName } from '../../../src/config/metrics.ts';
import { type Dataset, type Minibatch, type Split, sliceBatch } from '../../data/dataset.ts';
import { samplesAt } from '../../data/sampling/evaluation-samples.ts';

/** The standard error comes from the differences between this many blocks of samples. */
const BLOCKS = 16;
/** The one-sided 95% quantile of Student's t for that many blocks. */
const STANDARD_ERRORS = 1.75;

/** Samples that are read one block at a time, because they may not fit into memory together. */
export interface BlockedSamples {
  readonly count: number;
  read(from: number, to: number): Minibatch;
}

/** Returns a score for which higher is better. */
type MeritOf = (parameters: Float32Array, samples: Minibatch) => Promise<number>;

/** Returns the fewest samples on which `dropBound` can be within `loss`. */
export function samplesToShow(loss: number, metric: MetricName): number {
  return Math.max(BLOCKS, metric === 'accuracy' ? Math.ceil(STANDARD_ERRORS ** 2 / loss) : 0);
}

/**
 * Returns a function that gives an upper confidence bound on how much worse than `original` a model scores. A search
 * for the smallest model would otherwise end at one that its samples happen to favor.
 *
 * Two models may give the same answers on all samples and still differ in accuracy. As in Wilson's interval, the bound
 * is then about 3 divided by the number of samples.
 *
 * @param samples at least `samplesToShow`, in random order, except that related ones are adjacent
 */
export async function dropBound(
  original: Float32Array,
  samples: BlockedSamples,
  metric: MetricName,
  meritOf: MeritOf,
): Promise<(parameters: Float32Array) => Promise<number>> {
  const edge = (block: number) => Math.floor((block * samples.count) / BLOCKS);
  const meritsOf = async (parameters: Float32Array) => {
    const merits: number[] = [];
    for (let block = 0; block < BLOCKS; block++)
      merits.push(await meritOf(parameters, samples.read(edge(block), edge(block + 1))));
    return merits;
  };
  const before = await meritsOf(original);
  const unseen = metric === 'accuracy' ? STANDARD_ERRORS / (2 * samples.count) : 0;
  return async (parameters) => {
    const drops = (await meritsOf(parameters)).map((merit, block) => before[block]! - merit);
    const mean = drops.reduce((sum, drop) => sum + drop, 0) / BLOCKS;
    const variance = drops.reduce((sum, drop) => sum + (drop - mean) ** 2, 0) / (BLOCKS - 1);
    return mean + STANDARD_ERRORS * (unseen + Math.sqrt(variance / BLOCKS + unseen ** 2));
  };
}

export function blocksOfBatch(batch: Minibatch): BlockedSamples {
  return { count: batch.count, read: (from, to) => sliceBatch(batch, from, to) };
}

export function blocksOfSplit(dataset: Dataset, split: Split): BlockedSamples {
  const indices = (from: number, to: number) => Uint32Array.from({ length: to - from }, (_, at) => from + at);
  return { count: split.count, read: (from, to) => samplesAt(dataset, split, indices(from, to)) };
}
