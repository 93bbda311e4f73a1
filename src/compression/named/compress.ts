import { type Grid, roundToCodebook, roundToGrid } from '../../kernels/levels.ts';
import { applyMask } from '../../kernels/masks.ts';

/** How one tensor is compressed at the moment. Its large arrays are memory of the pool. */
export interface TensorCompression {
  /** 1 for each weight that is kept. Null until pruning begins. */
  readonly mask: Uint8Array | null;
  /** At most one of these two is set, and neither until quantization begins. */
  readonly grid: Grid | null;
  readonly codebook: Float32Array | null;
}

/** Prunes and quantizes weights in place. They begin at their tensor's entry `first`. */
export function compress(values: Float32Array, first: number, { mask, grid, codebook }: TensorCompression): void {
  if (grid !== null) roundToGrid(values, first, grid);
  if (codebook !== null) roundToCodebook(values, codebook);
  if (mask !== null) applyMask(values, mask.subarray(first));
}
