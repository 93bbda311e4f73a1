import { mixedBits } from '../../src/support/random.ts';
import { type Minibatch, sliceBatch } from '../data/dataset.ts';

/** Splits a batch into as few parts of at most `limit` samples as possible. Their sizes differ by at most one. */
export function microBatches(batch: Minibatch, limit: number): Minibatch[] {
  const { count, seed = 0 } = batch;
  const parts = Math.ceil(count / limit);
  if (parts === 1) return [batch];
  return Array.from({ length: parts }, (_, part) => {
    const [from, to] = [Math.floor((part * count) / parts), Math.floor(((part + 1) * count) / parts)];
    // Each part gets its own dropout masks.
    return { ...sliceBatch(batch, from, to), seed: mixedBits(seed, part) };
  });
}
