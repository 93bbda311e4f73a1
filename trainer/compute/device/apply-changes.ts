import type { Tensor } from '@tensorflow/tfjs-core';
import * as core from '@tensorflow/tfjs-core';
import type { WeightChanges } from '../../../peer/learner/weight-store.ts';
import { countBelow } from '../../../src/support/count-below.ts';
import { type Bucket, type DeviceVector, MAX_TRANSFER } from './buckets.ts';

/** Applies a sync's changes to the weights, with one upload for each of the two kinds. Call it inside `onBackend` and `tidy`. */
export function applyChanges(
  weights: DeviceVector,
  buckets: readonly Bucket[],
  { replaced, added }: WeightChanges,
): void {
  if (replaced !== null) {
    if (replaced.values.length === buckets.at(-1)!.high && replaced.values.length > MAX_TRANSFER)
      weights.upload(replaced.values);
    else weights.replace(replaced.offset, core.tensor1d(replaced.values));
  }
  const count = added.reduce((sum, { positions }) => sum + positions.length, 0);
  if (count === 0) return;
  const words = new Float32Array(2 * count);
  const positions = new Uint32Array(words.buffer, 0, count);
  let at = 0;
  for (const entries of added) {
    positions.set(entries.positions, at);
    words.set(entries.values, count + at);
    at += entries.positions.length;
  }
  const runs = buckets.map(({ low, high }) => ({
    low,
    first: countBelow(positions, low),
    end: countBelow(positions, high),
  }));
  for (const { low, first, end } of runs) for (let k = first; k < end; k++) positions[k]! -= low;
  const isFused = core.getKernel('AddEntries', core.getBackend()) !== undefined;
  const [indices, values] = isFused
    ? core.split(core.tensor1d(words), 2)
    : [core.tensor1d(new Int32Array(words.buffer, 0, count)), core.tensor1d(words.subarray(count))];
  for (const [bucket, { first, end }] of runs.entries()) {
    if (first === end) continue;
    const inputs = {
      x: weights.get(bucket),
      indices: core.slice(indices!, first, end - first),
      values: core.slice(values!, first, end - first),
    };
    weights.set(bucket, isFused ? core.engine().runKernel('AddEntries', inputs) : core.tidy(() => addEntries(inputs)));
  }
}

function addEntries({ x, indices, values }: Record<'x' | 'indices' | 'values', Tensor>): Tensor {
  return core.add(x, core.scatterND(core.reshape(indices, [-1, 1]), values, x.shape));
}
