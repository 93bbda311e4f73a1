import { backend_util, type KernelFunc, type MaxPoolGradAttrs, type TensorInfo } from '@tensorflow/tfjs-core';
import { kernels } from '../kernel-set.ts';
import { addressOf, asMatrices, type FusedKernels, scratchWith, type WasmBackend } from './wasm-backend.ts';

/** The gradient of max pooling. Each output's gradient goes to the first maximum in its window. */
export const maxPoolingGradient = poolingGradient('maxPoolGradient', ['input', 'output', 'dy']);

/**
 * The gradient of average pooling. Each output's gradient is spread evenly over its window. As in the other
 * TensorFlow.js backends, the part that falls outside the image is dropped.
 */
export const averagePoolingGradient = poolingGradient('averagePoolGradient', ['dy']);

/** Averages over all axes between the first and the last. */
export const globalAverage: FusedKernels = {
  forward: ({ inputs: { x }, backend }) => overRows('averageRows', x!, [x!], pooledShape(x!), backend as WasmBackend),
  gradient: ({ inputs: { x, dy }, backend }) =>
    overRows('averageRowsGradient', x!, [dy!], x!.shape, backend as WasmBackend),
};

/** Takes the maximum over all axes between the first and the last. It saves its result for the gradient. */
export const globalMaximum: FusedKernels = {
  forward({ inputs: { x }, backend }) {
    const y = overRows('maxRows', x!, [x!], pooledShape(x!), backend as WasmBackend);
    (backend as WasmBackend).incRef(y.dataId);
    return [y, { ...y }];
  },
  gradient: ({ inputs: { x, saved0, dy }, backend }) =>
    overRows('maxRowsGradient', x!, [x!, saved0!, dy!], x!.shape, backend as WasmBackend),
};

function poolingGradient(kernel: 'maxPoolGradient' | 'averagePoolGradient', operands: readonly string[]): KernelFunc {
  return ({ inputs, attrs, backend: given }) => {
    const backend = given as WasmBackend;
    const { shape } = inputs['input']!;
    const gradient = backend.makeOutput(shape, 'float32');
    const { sides } = scratchWith(windowSides(shape, attrs as unknown as MaxPoolGradAttrs), 0, backend);
    const tensors = [...operands.map((name) => inputs[name]), gradient];
    kernels()[kernel](...tensors.map((each) => addressOf(each, backend)), sides);
    return gradient;
  };
}

function windowSides(shape: number[], { filterSize, strides, pad, dimRoundingMode }: MaxPoolGradAttrs): number[] {
  type Shape = [number, number, number, number];
  const info = backend_util.computePool2DInfo(shape as Shape, filterSize, strides, 1, pad, dimRoundingMode);
  const { filterHeight, filterWidth, outHeight, outWidth, strideHeight, strideWidth, padInfo } = info;
  return [
    ...shape,
    filterHeight,
    filterWidth,
    outHeight,
    outWidth,
    strideHeight,
    strideWidth,
    padInfo.top,
    padInfo.left,
  ];
}

function pooledShape({ shape }: TensorInfo): number[] {
  return [shape[0]!, shape.at(-1)!];
}

/** Runs a kernel that sees each sample of `x` as a matrix with a column per channel. */
function overRows(
  kernel: 'averageRows' | 'averageRowsGradient' | 'maxRows' | 'maxRowsGradient',
  x: TensorInfo,
  operands: readonly TensorInfo[],
  shape: readonly number[],
  backend: WasmBackend,
): TensorInfo {
  const result = backend.makeOutput(shape, 'float32');
  kernels()[kernel](...[...operands, result].map((each) => addressOf(each, backend)), ...asMatrices(x.shape));
  return result;
}
