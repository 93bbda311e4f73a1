import {
  backend_util,
  type DepthwiseConv2dNativeAttrs,
  type DepthwiseConv2dNativeBackpropFilterAttrs,
  type DepthwiseConv2dNativeBackpropInputAttrs,
  type KernelFunc,
  type TensorInfo,
} from '@tensorflow/tfjs-core';
import { kernels } from '../kernel-set.ts';
import { addressOf, scratchWith, type WasmBackend } from './wasm-backend.ts';

type Shape4D = [number, number, number, number];
type WindowAttributes = Pick<DepthwiseConv2dNativeAttrs, 'strides' | 'dilations' | 'pad' | 'dimRoundingMode'>;

/** Upper bound on the SIMD width of any kernel set. */
const MAX_LANES = 16;
/** The kernels compute this many pixels of a row at once, and pad the row accordingly. */
const PIXELS = 4;

export const depthwiseConvolution: KernelFunc = ({ inputs, attrs, backend }) => {
  const { x, filter } = inputs as { x: TensorInfo; filter: TensorInfo };
  const info = infoOf(x.shape, filter.shape, attrs as unknown as DepthwiseConv2dNativeAttrs);
  return run('depthwise', [x, filter], info.outShape, info, backend as WasmBackend);
};

export const depthwiseFilterGradient: KernelFunc = ({ inputs, attrs, backend }) => {
  const { x, dy } = inputs as { x: TensorInfo; dy: TensorInfo };
  const { filterShape, ...window } = attrs as unknown as DepthwiseConv2dNativeBackpropFilterAttrs;
  return run(
    'depthwiseFilterGradient',
    [x, dy],
    filterShape,
    infoOf(x.shape, filterShape, window),
    backend as WasmBackend,
  );
};

export const depthwiseInputGradient: KernelFunc = ({ inputs, attrs, backend }) => {
  const { dy, filter } = inputs as { dy: TensorInfo; filter: TensorInfo };
  const { inputShape, ...window } = attrs as unknown as DepthwiseConv2dNativeBackpropInputAttrs;
  const info = infoOf(inputShape, filter.shape, window);
  return run('depthwiseInputGradient', [dy, filter], inputShape, info, backend as WasmBackend);
};

function infoOf(input: number[], filter: number[], window: WindowAttributes): backend_util.Conv2DInfo {
  const { strides, dilations, pad, dimRoundingMode } = window;
  return backend_util.computeConv2DInfo(
    input as Shape4D,
    filter as Shape4D,
    strides,
    dilations ?? 1,
    pad,
    dimRoundingMode,
    true,
  );
}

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
