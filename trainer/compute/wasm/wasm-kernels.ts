import {
  _FusedMatMul,
  AvgPoolGrad,
  BatchMatMul,
  Cast,
  Concat,
  Conv2D,
  Conv2DBackpropFilter,
  Conv2DBackpropInput,
  DepthwiseConv2dNative,
  DepthwiseConv2dNativeBackpropFilter,
  DepthwiseConv2dNativeBackpropInput,
  FusedConv2D,
  GatherV2,
  getKernel,
  Identity,
  type KernelFunc,
  MaxPoolGrad,
  registerKernel,
  Slice,
  SplitV,
  Sum,
  Transpose,
  UnsortedSegmentSum,
  unregisterKernel,
} from '@tensorflow/tfjs-core';
import { DROPOUT_MASK } from '../../models/layers/dropout.ts';
import { type FusedOperation, gradientKernelOf } from '../../models/layers/fused.ts';
import { CACHED_ATTENTION } from '../../models/layers/scaled-attention.ts';
import { watchKernels } from '../recorded-step.ts';
import { dropoutMask } from './wasm-activations.ts';
import { arithmetic } from './wasm-arithmetic.ts';
import { cachedAttention } from './wasm-attention.ts';
import { registeredKernel, WASM } from './wasm-backend.ts';
import { convolution, filterGradient, inputGradient } from './wasm-convolution.ts';
import {
  aliasingCast,
  aliasingIdentity,
  aliasingTranspose,
  concatenation,
  cropping,
  gatheringRows,
  splitting,
} from './wasm-copies.ts';
import { depthwiseConvolution, depthwiseFilterGradient, depthwiseInputGradient } from './wasm-depthwise.ts';
import { fusedKernels } from './wasm-fused.ts';
import { batchedProduct, fusedProduct, orthogonalization } from './wasm-matmul.ts';
import { averagePoolingGradient, maxPoolingGradient } from './wasm-pooling.ts';
import { SPARSE_PRODUCT, sparseProductKernel } from './wasm-sparse.ts';
import { addingRows, segmentSum } from './wasm-sum.ts';

/** Kernels that handle the common cases and fall back to the stock kernel for the rest. */
const wrappers: readonly [string, (stock: KernelFunc) => KernelFunc][] = [
  [BatchMatMul, batchedProduct],
  [Conv2D, convolution],
  [FusedConv2D, convolution],
  [GatherV2, gatheringRows],
  [Sum, addingRows],
  [Cast, aliasingCast],
  [Transpose, aliasingTranspose],
  [Concat, concatenation],
  [SplitV, splitting],
  [Slice, cropping],
  ...arithmetic,
];
/** Kernels that replace the stock kernel or that the backend lacks. */
const replacements: readonly [string, KernelFunc][] = [
  [_FusedMatMul, fusedProduct],
  [Conv2DBackpropFilter, filterGradient],
  [Conv2DBackpropInput, inputGradient],
  [MaxPoolGrad, maxPoolingGradient],
  [AvgPoolGrad, averagePoolingGradient],
  [DepthwiseConv2dNative, depthwiseConvolution],
  [DepthwiseConv2dNativeBackpropFilter, depthwiseFilterGradient],
  [DepthwiseConv2dNativeBackpropInput, depthwiseInputGradient],
  [UnsortedSegmentSum, segmentSum],
  [Identity, aliasingIdentity],
  ['Orthogonalize', orthogonalization],
  [DROPOUT_MASK, dropoutMask],
  [CACHED_ATTENTION, cachedAttention],
  [SPARSE_PRODUCT, sparseProductKernel],
  ...Object.entries(fusedKernels).flatMap(([name, { forward, gradient }]): [string, KernelFunc][] => [
    [name, forward],
    [gradientKernelOf(name as FusedOperation), gradient],
  ]),
];

/** Registers the training kernels that `wasm` lacks or runs slowly. Call it once, before the backend starts. */
export function installWasmKernels(): void {
  for (const [kernelName, wrap] of wrappers) {
    const stock = registeredKernel(kernelName);
    unregisterKernel(kernelName, WASM);
    registerKernel({ ...stock, kernelFunc: wrap(stock.kernelFunc) });
  }
  for (const [kernelName, kernelFunc] of replacements) {
    const stock = getKernel(kernelName, WASM);
    if (stock) unregisterKernel(kernelName, WASM);
    // Keep the stock kernel's setup function, so that benchmarks can restore the stock kernel.
    registerKernel({ ...stock, kernelName, backendName: WASM, kernelFunc });
  }
  watchKernels();
}
