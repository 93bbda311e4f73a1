import { mixedBits } from '../../src/support/random.ts';
import type { Minibatch } from '../data/dataset.ts';

/** Splits a batch into as few parts of at most `limit` samples as possible. Their sizes differ by at most one. */
export function microBatches(batch: Minibatch, limit: number): Minibatch[] {
  const { count, inputs, targets, taught, seed = 0 } = batch;
  const parts = Math.ceil(count / limit);
  if (parts === 1) return [batch];
  return Array.from({ length: parts }, (_, part) => {
    const [from, to] = [Math.floor((part * count) / parts), Math.floor(((part + 1) * count) / parts)];
    const rowsOf = (values: Float32Array) =>
      values.subarray(from * (values.length / count), to * (values.length / count));
    return {
      count: to - from,
      inputs: rowsOf(inputs),
      targets: rowsOf(targets),
      ...(taught && { taught: rowsOf(taught) }),
      // Each part gets its own dropout masks.
      seed: mixedBits(seed, part),
    };
  });
}
