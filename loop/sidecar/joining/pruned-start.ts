import type { Region } from '../../../peer/accumulator/region.ts';
import { createChunk } from '../../../peer/accumulator/vectors/replica-weights.ts';
import type { CompressionPlan } from '../../../src/compression/named/plan.ts';
import { countZeros } from '../../../src/kernels/masks.ts';
import { chunksOf, type Range } from '../../../src/sum/delta.ts';
import type { TensorLayout } from '../../../src/sum/tensor-layout.ts';
import { asBytes } from '../../../src/support/bytes.ts';

/** A pruner reaches its sparsity only roughly, because it estimates its thresholds. */
const MIN_SHARE_OF_SPARSITY = 0.95;

/** Returns whether a loop's initial weights have the zeros of its pruned replica. A tensor of only zeros does not count. */
export function isPruned(start: Region, layout: TensorLayout, plan: CompressionPlan): boolean {
  if (plan.density === 1) return false;
  const planned = new Set(plan.tensors.map(({ name }) => name));
  const chunk = createChunk(layout.size);
  let zeros = 0;
  let total = 0;
  for (const { name, offset, size } of layout.tensors) {
    if (!planned.has(name)) continue;
    const count = zerosIn(start, { low: offset, high: offset + size }, chunk);
    if (count === size) continue;
    zeros += count;
    total += size;
  }
  return zeros > MIN_SHARE_OF_SPARSITY * (1 - plan.density) * total;
}

/** Reads a tensor in pieces, through `chunk`. */
function zerosIn({ content }: Region, tensor: Range, chunk: Float32Array): number {
  let zeros = 0;
  for (const { low, high } of chunksOf(tensor, chunk.length)) {
    const values = chunk.subarray(0, high - low);
    content.readInto(asBytes(values), values.BYTES_PER_ELEMENT * low);
    zeros += countZeros(values);
  }
  return zeros;
}
