import type { Minibatch } from '../../data/dataset.ts';

/** The standard error comes from the differences between this many blocks of samples. */
const BLOCKS = 16;
/** The one-sided 95% quantile of Student's t for that many blocks. */
const STANDARD_ERRORS = 1.75;

/** Returns a score for which higher is better. */
type MeritOf = (parameters: Float32Array, samples: Minibatch) => Promise<number>;

/**
 * Returns a function that gives an upper confidence bound on how much worse than `original` a model scores. A search
 * for the smallest model would otherwise end at one that its samples happen to favor.
 *
 * @param samples in random order
 */
export async function dropBound(
  original: Float32Array,
  samples: Minibatch,
  meritOf: MeritOf,
): Promise<(parameters: Float32Array) => Promise<number>> {
  const blocks = Math.min(BLOCKS, samples.count);
  const meritsOf = async (parameters: Float32Array) => {
    const merits: number[] = [];
    for (let block = 0; block < blocks; block++)
      merits.push(await meritOf(parameters, blockOf(samples, block, blocks)));
    return merits;
  };
  const before = await meritsOf(original);
  return async (parameters) => {
    const drops = (await meritsOf(parameters)).map((merit, block) => before[block]! - merit);
    const mean = drops.reduce((sum, drop) => sum + drop, 0) / blocks;
    const variance = drops.reduce((sum, drop) => sum + (drop - mean) ** 2, 0) / Math.max(1, blocks - 1);
    return mean + STANDARD_ERRORS * Math.sqrt(variance / blocks);
  };
}

function blockOf({ count, inputs, targets }: Minibatch, block: number, blocks: number): Minibatch {
  const [from, to] = [Math.floor((block * count) / blocks), Math.floor(((block + 1) * count) / blocks)];
  const rowsOf = (values: Float32Array) =>
    values.subarray((from * values.length) / count, (to * values.length) / count);
  return { count: to - from, inputs: rowsOf(inputs), targets: rowsOf(targets) };
}
