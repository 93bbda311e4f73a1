/**
 * Element-wise vector operations that run on every training step. Each applies to the indices in `places`, or to all
 * entries if `places` is null. The `native` backend's kernels round to float32 after each operation. The portable ones
 * compute in double precision.
 */
import { sumOfSquares } from './elementwise.ts';

/** The exports of `kernels/vectors.cc`. Each takes vectors, then scalars, and finally the number of entries. */
export type NativeVectors = Readonly<
  Record<
    'squares' | 'momentumStep' | 'adamStep' | 'meanAhead' | 'directedStep',
    (...given: (Float32Array | Float64Array | Int32Array | number)[]) => void
  >
>;
export type Indices = Uint32Array | null;

/** For each tensor, the ascending flat indices of its unpruned entries. Null if nothing is pruned. */
export type UnprunedIndices = readonly Uint32Array[] | null;

let native: NativeVectors | null = null;

/** Selects the native implementations, or the portable ones if `kernels` is null. */
export function useNativeVectors(kernels: NativeVectors | null): void {
  native = kernels;
}

/** Returns the native implementations, if they are selected. */
export function nativeVectors(): NativeVectors | null {
  return native;
}

/** Returns the sum of squares. */
export function squares(of: Float32Array, places: Indices): number {
  if (places !== null) {
    let sum = 0;
    for (let k = 0; k < places.length; k++) sum += of[places[k]!]! ** 2;
    return sum;
  }
  if (native === null) return sumOfSquares(of);
  const total = new Float64Array(1);
  native.squares(of, total, of.length);
  return total[0]!;
}
