import * as core from '@tensorflow/tfjs-core';
import type { SparseMatrix } from '../../src/kernels/sparse-matrix.ts';
import type { Windows } from '../../src/kernels/sparse-product.ts';
import { SPARSE_PRODUCT, type SparseProductAttributes } from '../compute/wasm/wasm-sparse.ts';
import { activate } from '../models/layers/activation.ts';

/** Stands in for a layer's weights. It has their shape but no data, so only `sparseOperations` accept it. */
export class SparseWeights extends core.Tensor {
  readonly matrix: SparseMatrix;
  /** The most threads that a product may use. */
  readonly threads: number;

  constructor(shape: readonly number[], matrix: SparseMatrix, threads: number) {
    super([...shape], 'float32', {}, -1);
    this.matrix = matrix;
    this.threads = threads;
  }
}

/** Replaces `instanceof`, which TensorFlow.js overrides to accept any tensor. */
export function isSparse(weights: unknown): weights is SparseWeights {
  return (weights as object).constructor === SparseWeights;
}

interface Epilogue {
  readonly bias?: unknown;
  readonly activation?: string | undefined;
}

type Convolution = Pick<Parameters<typeof core.fused.conv2d>[0], 'strides' | 'pad'>;

const matMul: typeof core.fused.matMul = (given) => {
  const { a, b } = given;
  if (!isSparse(b)) return core.fused.matMul(given);
  return product(a as core.Tensor, b, [(a as core.Tensor2D).shape[0], b.matrix.outputs], given);
};

const fusedConv2d = ((given) => {
  const { x, filter } = given;
  return isSparse(filter) ? convolution(x as core.Tensor4D, filter, given) : core.fused.conv2d(given);
}) as typeof core.fused.conv2d;

const conv2d = ((x, filter, strides, pad, ...others) => {
  if (!isSparse(filter)) return core.conv2d(x, filter, strides, pad, ...others);
  return convolution(x as core.Tensor4D, filter, { strides, pad });
}) as typeof core.conv2d;

/** TensorFlow.js on the `wasm` engine, with layers' products and convolutions that also take `SparseWeights`. */
export const sparseOperations: typeof core = { ...core, conv2d, fused: { ...core.fused, matMul, conv2d: fusedConv2d } };

function convolution(x: core.Tensor4D, filter: SparseWeights, settings: Convolution & Epilogue): core.Tensor {
  const shape = filter.shape as core.Tensor4D['shape'];
  const windows = core.backend_util.computeConv2DInfo(x.shape, shape, settings.strides, 1, settings.pad);
  return product(x, filter, windows.outShape, settings, windows);
}

function product(
  x: core.Tensor,
  { matrix, threads }: SparseWeights,
  shape: readonly number[],
  { bias, activation = 'linear' }: Epilogue,
  windows?: Windows,
): core.Tensor {
  const relu = activation === 'relu';
  const inputs = bias === undefined ? { x } : { x, bias: bias as core.Tensor };
  const attributes: SparseProductAttributes = { matrix, shape, windows, relu, threads };
  const y = core.engine().runKernel<core.Tensor>(SPARSE_PRODUCT, inputs, attributes as unknown as core.NamedAttrMap);
  return relu ? y : activate(y, activation, core);
}
