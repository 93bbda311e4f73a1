import type { KernelFunc, TensorInfo } from '@tensorflow/tfjs-core';
import type { SparseMatrix } from '../../../src/kernels/sparse-matrix.ts';
import { sparseProduct, type Windows } from '../../../src/kernels/sparse-product.ts';
import type { WasmBackend } from './wasm-backend.ts';

export const SPARSE_PRODUCT = 'SparseProduct';

export interface SparseProductAttributes {
  readonly matrix: SparseMatrix;
  /** The shape of the output. */
  readonly shape: readonly number[];
  /** Set for a convolution. */
  readonly windows: Windows | undefined;
  readonly relu: boolean;
  readonly threads: number;
}

/** Multiplies `x` by a sparse matrix, and adds the optional `bias`. */
export const sparseProductKernel: KernelFunc = ({ inputs, attrs, backend }) => {
  const on = backend as unknown as WasmBackend;
  const { x, bias } = inputs as { x: TensorInfo; bias?: TensorInfo };
  const { matrix, shape, windows, relu, threads } = attrs as unknown as SparseProductAttributes;
  const y = on.makeOutput(shape, 'float32');
  const options = { windows, bias: bias && on.typedArrayFromHeap(bias), relu, threads };
  sparseProduct(on.typedArrayFromHeap(y), on.typedArrayFromHeap(x), matrix, options);
  return y;
};
