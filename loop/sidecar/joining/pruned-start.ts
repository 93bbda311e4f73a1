import type { Region } from '../../../peer/accumulator/region.ts';
import type { CompressionPlan } from '../../../src/compression/named/plan.ts';
import type { TensorLayout } from '../../../src/sum/tensor-layout.ts';
import { PIECE_BYTES } from '../../../src/support/spool.ts';

/** A pruner reaches its sparsity only roughly, because it estimates its thresholds. */
const MIN_SHARE_OF_SPARSITY = 0.95;

/** Returns whether a loop's initial weights have the zeros of its pruned replica. A tensor of only zeros does not count. */
export function isPruned(start: Region, layout: TensorLayout, plan: CompressionPlan): boolean {
  if (plan.density === 1) return false;
  const planned = new Set(plan.tensors.map(({ name }) => name));
  let zeros = 0;
  let total = 0;
  for (const { name, offset, size } of layout.tensors) {
    if (!planned.has(name)) continue;
    const count = zerosIn(start, offset, size);
    if (count === size) continue;
    zeros += count;
    total += size;
  }
  return zeros > MIN_SHARE_OF_SPARSITY * (1 - plan.density) * total;
}

function zerosIn({ content }: Region, offset: number, size: number): number {
  const end = Float32Array.BYTES_PER_ELEMENT * (offset + size);
  let zeros = 0;
  for (let at = Float32Array.BYTES_PER_ELEMENT * offset; at < end; at += PIECE_BYTES) {
    const bytes = new Uint8Array(content.subarray(at, Math.min(end, at + PIECE_BYTES)));
    for (const value of new Float32Array(bytes.buffer)) zeros += +(value === 0);
  }
  return zeros;
}
