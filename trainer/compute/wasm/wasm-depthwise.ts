import type {
  backend_util,
  DepthwiseConv2dNativeAttrs,
  DepthwiseConv2dNativeBackpropFilterAttrs,
  DepthwiseConv2dNativeBackpropInputAttrs,
  KernelFunc,
  TensorInfo,
} from '@tensorflow/tfjs-core';
import { kernels } from '../kernel-set.ts';
import { addressOf, scratchWith, type WasmBackend } from './wasm-backend.ts';
import { convolutionOf } from './wasm-convolution.ts';

/** Upper bound on the SIMD width of any kernel set. */
const MAX_LANES = 16;
/** The kernels compute this many pixels of a row at once, and pad the row accordingly. */
const PIXELS = 4;

export const depthwiseConvolution: KernelFunc = ({ inputs, attrs, backend }) => {
  const { x, filter } = inputs as { x: TensorInfo; filter: TensorInfo };
  const info = convolutionOf(x.shape, filter.shape, attrs as unknown as DepthwiseConv2dNativeAttrs, true);
  return run('depthwise', [x, filter], info.outShape, info, backend as WasmBackend);
};

export const depthwiseFilterGradient: KernelFunc = ({ inputs, attrs, backend }) => {
  const { x, dy } = inputs as { x: TensorInfo; dy: TensorInfo };
  const { filterShape, ...window } = attrs as unknown as DepthwiseConv2dNativeBackpropFilterAttrs;
  const info = convolutionOf(x.shape, filterShape, window, true);
  return run('depthwiseFilterGradient', [x, dy], filterShape, info, backend as WasmBackend);
};

export const depthwiseInputGradient: KernelFunc = ({ inputs, attrs, backend }) => {
  const { dy, filter } = inputs as { dy: TensorInfo; filter: TensorInfo };
  const { inputShape, ...window } = attrs as unknown as DepthwiseConv2dNativeBackpropInputAttrs;
  const info = convolutionOf(inputShape, filter.shape, window, true);
  return run('depthwiseInputGradient', [dy, filter], inputShape, info, backend as WasmBackend);
};

function run(
  kernel: 'depthwise' | 'depthwiseFilterGradient' | 'depthwiseInputGradient',
  operands: readonly TensorInfo[],
  shape: readonly number[],
  info: backend_util.Conv2DInfo,
  backend: WasmBackend,
): TensorInfo {
  const { outHeight, outWidth, strideHeight, strideWidth } = info;
  const input = [info.batchSize, info.inHeight, info.inWidth, info.inChannels];
  const output = [outHeight, outWidth, info.outChannels];
  const steps = [
    strideHeight,
    strideWidth,
    info.padInfo.top,
    info.padInfo.left,
    info.dilationHeight,
    info.dilationWidth,
  ];
  const sides = [...input, info.filterHeight, info.filterWidth, ...output, ...steps];
  const paddedHeight = (outHeight - 1) * strideHeight + info.effectiveFilterHeight;
  const paddedWidth = (outWidth + PIXELS) * strideWidth + info.effectiveFilterWidth;
  const result = backend.makeOutput(shape, 'float32');
  const memory = scratchWith(sides, MAX_LANES * (paddedHeight * paddedWidth + outHeight * outWidth), backend);
  kernels()[kernel](...[...operands, result].map((each) => addressOf(each, backend)), memory.sides, memory.scratch);
  return result;
}
