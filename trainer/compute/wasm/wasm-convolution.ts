import {
  backend_util,
  type Conv2DAttrs,
  type Conv2DBackpropFilterAttrs,
  type Conv2DBackpropInputAttrs,
  type FusedConv2DAttrs,
  type KernelFunc,
  type TensorInfo,
  util,
} from '@tensorflow/tfjs-core';
import { kernels } from '../kernel-set.ts';
import { addressOf, scratchOf, type WasmBackend } from './wasm-backend.ts';

type Shape = [number, number, number, number];
type ConvInfo = backend_util.Conv2DInfo;
type Window = Pick<Conv2DAttrs, 'strides' | 'pad' | 'dimRoundingMode' | 'dilations'>;

/** Upper bound on the number of rows or columns that any kernel set processes at once. */
const TILE = 32;

/** A convolution with optional fused bias and ReLU. Dilations and other activations fall back to `stock`. */
export function convolution(stock: KernelFunc): KernelFunc {
  return (args) => {
    const { x, filter, bias, preluActivationWeights } = args.inputs as Record<'x' | 'filter' | 'bias', TensorInfo> & {
      preluActivationWeights?: TensorInfo;
    };
    const { activation = 'linear', ...attrs } = args.attrs as unknown as Conv2DAttrs & Partial<FusedConv2DAttrs>;
    const known = activation === 'linear' || activation === 'relu';
    const info = convolutionOf(x.shape, filter.shape, attrs);
    const dilated = info.dilationHeight > 1 || info.dilationWidth > 1;
    if (!known || dilated || preluActivationWeights || attrs.dataFormat !== 'NHWC') return stock(args);
    const backend = args.backend as WasmBackend;
    const y = backend.makeOutput(info.outShape, 'float32');
    const { top, left } = info.padInfo;
    const epilogue = { bias, relu: activation === 'relu' };
    convolve(x, filter, y, { ...info, top, left, inputDilation: [1, 1], flipped: false, ...epilogue }, backend);
    return y;
  };
}

/** The gradient of a convolution's filter, which the stock backend lacks. */
export const filterGradient: KernelFunc = (args) => {
  const { x, dy } = args.inputs as { x: TensorInfo; dy: TensorInfo };
  const attrs = args.attrs as unknown as Conv2DBackpropFilterAttrs;
  const backend = args.backend as WasmBackend;
  const info = undilated(x.shape, attrs.filterShape, attrs);
  const gradient = backend.makeOutput(attrs.filterShape, 'float32');
  const tensors = [x, dy, gradient].map((each) => addressOf(each, backend));
  const { top, left } = info.padInfo;
  if (suitsWinograd(info)) {
    const scratch = scratchOf(winogradScratchSize(info), backend);
    kernels().filterGradientInTiles(...tensors, ...squareSides(info), top, left, scratch);
    return gradient;
  }
  const places = info.outHeight * info.outWidth;
  const scratch = scratchOf(places * (roundedUp(info.outChannels) + TILE) + paddedSize(info), backend);
  kernels().filterGradient(...tensors, ...sides(info), top, left, scratch);
  return gradient;
};

/** The input gradient is computed as a convolution if the input has at most this many positions per output position. */
const MAX_INPUT_RATIO = 1.5;

/**
 * The gradient of a convolution's input. It is computed by convolving the output gradient with the filter rotated by
 * 180 degrees. If the input is much larger than the output, as with strides or no padding, col2im is used instead.
 */
export const inputGradient: KernelFunc = (args) => {
  const { dy, filter } = args.inputs as { dy: TensorInfo; filter: TensorInfo };
  const attrs = args.attrs as unknown as Conv2DBackpropInputAttrs;
  const backend = args.backend as WasmBackend;
  const info = undilated(attrs.inputShape, filter.shape, attrs);
  const gradient = backend.makeOutput(info.inShape, 'float32');
  const flipped: ConvolutionParams = {
    ...info,
    inHeight: info.outHeight,
    inWidth: info.outWidth,
    inChannels: info.outChannels,
    outHeight: info.inHeight,
    outWidth: info.inWidth,
    outChannels: info.inChannels,
    strideHeight: 1,
    strideWidth: 1,
    top: info.filterHeight - 1 - info.padInfo.top,
    left: info.filterWidth - 1 - info.padInfo.left,
    inputDilation: [info.strideHeight, info.strideWidth],
    flipped: true,
  };
  const hasManyWindows = info.inHeight * info.inWidth > MAX_INPUT_RATIO * info.outHeight * info.outWidth;
  if (hasManyWindows && !suitsWinograd(flipped)) {
    const window = info.filterHeight * info.filterWidth * info.inChannels;
    const scratch = scratchOf(info.outChannels * (roundedUp(window) + TILE) + info.outWidth * window, backend);
    const tensors = [dy, filter, gradient].map((each) => addressOf(each, backend));
    kernels().foldedGradient(...tensors, ...sides(info), info.padInfo.top, info.padInfo.left, scratch);
    return gradient;
  }
  convolve(dy, filter, gradient, flipped, backend);
  return gradient;
};

const SIDES = [
  'batchSize',
  'inHeight',
  'inWidth',
  'inChannels',
  'filterHeight',
  'filterWidth',
  'outHeight',
  'outWidth',
  'outChannels',
  'strideHeight',
  'strideWidth',
] as const;

type Sides = Pick<ConvInfo, (typeof SIDES)[number]>;

interface ConvolutionParams extends Sides {
  readonly top: number;
  readonly left: number;
  /** Input dilation: the spacing of input positions, with zeros in between. */
  readonly inputDilation: readonly [height: number, width: number];
  readonly flipped: boolean;
  readonly bias?: TensorInfo | undefined;
  readonly relu?: boolean;
}

function convolve(
  x: TensorInfo,
  filter: TensorInfo,
  y: TensorInfo,
  params: ConvolutionParams,
  backend: WasmBackend,
): void {
  const { top, left } = params;
  const tensors = [x, filter, y].map((each) => addressOf(each, backend));
  const epilogue = [Number(params.flipped), addressOf(params.bias, backend), Number(params.relu ?? false)];
  if (suitsWinograd(params)) {
    const scratch = scratchOf(winogradScratchSize(params), backend);
    kernels().convolveInTiles(...tensors, ...squareSides(params), top, left, ...epilogue, scratch);
    return;
  }
  const depth = params.filterHeight * params.filterWidth * params.inChannels;
  const scratch = scratchOf(depth * (roundedUp(params.outChannels) + TILE) + paddedSize(params), backend);
  kernels().convolve(...tensors, ...sides(params), top, left, ...params.inputDilation, ...epilogue, scratch);
}

function sides(of: Sides): number[] {
  return SIDES.map((name) => of[name]);
}

/** Height and width of a Winograd output tile. */
const WINOGRAD_TILE = 4;
/**
 * Winograd convolution pays off only if `in * out / (in + out)` is at least this value, where `in` and `out` are the
 * channel counts.
 */
const MIN_PRODUCTS = 10;
/**
 * The largest product of input and output channels for Winograd convolution. It limits the memory of the transformed
 * filters.
 */
const MAX_PRODUCTS = 2 ** 16;
/** Winograd convolution is used only if it reduces the multiplications by more than this factor. */
const MIN_WINOGRAD_GAIN = 1.5;
/** Number of tiles that the kernels process at once. */
const TILES_AT_ONCE = 48;
/** Padding, in floats, between the matrices of consecutive transform points. */
const POINT_PADDING = 16;

/** Returns whether Winograd convolution is worthwhile for this shape. See kernels/tiled-convolution.cc. */
function suitsWinograd(params: Sides & { readonly inputDilation?: ConvolutionParams['inputDilation'] }): boolean {
  const {
    filterHeight: taps,
    filterWidth,
    strideHeight,
    strideWidth,
    inputDilation = [1, 1],
    outHeight,
    outWidth,
  } = params;
  const isPlain = strideHeight * strideWidth * inputDilation[0] * inputDilation[1] === 1;
  if (!isPlain || taps !== filterWidth || (taps !== 3 && taps !== 5)) return false;
  const products = params.inChannels * params.outChannels;
  if (products < MIN_PRODUCTS * (params.inChannels + params.outChannels) || products > MAX_PRODUCTS) return false;
  const tiles = Math.ceil(outHeight / WINOGRAD_TILE) * Math.ceil(outWidth / WINOGRAD_TILE);
  return outHeight * outWidth * taps ** 2 > MIN_WINOGRAD_GAIN * tiles * pointsOf(taps);
}

/** Returns the number of transform points in a Winograd tile. */
function pointsOf(taps: number): number {
  return (taps + WINOGRAD_TILE - 1) ** 2;
}

function winogradScratchSize({ filterHeight, inChannels, outChannels }: Sides): number {
  const depth = roundedUp(inChannels);
  const wide = roundedUp(outChannels);
  return (
    pointsOf(filterHeight) * (depth * wide + TILES_AT_ONCE * (depth + wide) + 3 * POINT_PADDING) +
    TILE * (depth + wide + TILE)
  );
}

function squareSides(of: Sides): number[] {
  const { batchSize, inHeight, inWidth, inChannels, filterHeight, outHeight, outWidth, outChannels } = of;
  return [batchSize, inHeight, inWidth, inChannels, filterHeight, outHeight, outWidth, outChannels];
}

/** Returns the number of entries in one input image, including its padding. */
function paddedSize(of: Sides): number {
  const height = (of.outHeight - 1) * of.strideHeight + of.filterHeight;
  const width = (of.outWidth - 1) * of.strideWidth + of.filterWidth;
  return height * width * of.inChannels;
}

function roundedUp(channels: number): number {
  return Math.ceil(channels / TILE) * TILE;
}

function undilated(
  inputShape: number[],
  filterShape: number[],
  attrs: Omit<Conv2DBackpropFilterAttrs, 'filterShape'>,
): ConvInfo {
  util.assert(attrs.dataFormat === 'NHWC', () => `convolution gradients require NHWC, got ${attrs.dataFormat}`);
  return convolutionOf(inputShape, filterShape, { ...attrs, dilations: 1 });
}

export function convolutionOf(input: number[], filter: number[], window: Window, isDepthwise = false): ConvInfo {
  const { strides, dilations = 1, pad, dimRoundingMode: rounding } = window;
  return backend_util.computeConv2DInfo(
    input as Shape,
    filter as Shape,
    strides,
    dilations,
    pad,
    rounding,
    isDepthwise,
  );
}
