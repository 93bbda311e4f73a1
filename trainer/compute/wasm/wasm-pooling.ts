import { backend_util, type KernelFunc, type MaxPoolGradAttrs, type TensorInfo } from '@tensorflow/tfjs-core';
import { kernels } from '../kernel-set.ts';
import { addressOf, type WasmBackend } from './wasm-backend.ts';

type PoolInfo = backend_util.Conv2DInfo;

/** The gradient of max pooling. Each output's gradient goes to the first maximum in its window. */
export const maxPoolingGradient: KernelFunc = (args) => {
  const { dy, input, output } = args.inputs as { dy: TensorInfo; input: TensorInfo; output: TensorInfo };
  const backend = args.backend as WasmBackend;
  const info = pooling(input, args.attrs as unknown as MaxPoolGradAttrs);
  const gradient = backend.makeOutput(input.shape, 'float32');
  const tensors = [input, output, dy, gradient].map((each) => addressOf(each, backend));
  const { batchSize, inHeight, inWidth, inChannels, filterHeight, filterWidth, outHeight, outWidth, padInfo } = info;
  const windows = [filterHeight, filterWidth, outHeight, outWidth, info.strideHeight, info.strideWidth];
  const sides = [batchSize, inHeight, inWidth, inChannels, ...windows, padInfo.top, padInfo.left];
  kernels().poolGradient(...tensors, ...sides);
  return gradient;
};

/**
 * The gradient of average pooling. Each output's gradient is spread evenly over its window. As in the other
 * TensorFlow.js backends, the part that falls outside the image is dropped.
 */
export const averagePoolingGradient: KernelFunc = (args) => {
  const { dy, input } = args.inputs as { dy: TensorInfo; input: TensorInfo };
  const backend = args.backend as WasmBackend;
  const info = pooling(input, args.attrs as unknown as MaxPoolGradAttrs);
  const gradient = backend.makeOutput(input.shape, 'float32');
  const errors = backend.typedArrayFromHeap(dy);
  const into = backend.typedArrayFromHeap(gradient).fill(0);
  const { inChannels: channels, inWidth } = info;
  const windows = windowsOf(info);
  const share = 1 / (info.filterHeight * info.filterWidth);
  let at = 0;
  for (let image = 0; image < into.length; image += inWidth * info.inHeight * channels) {
    for (const { corner, height, width } of windows) {
      for (let cell = 0; cell < height * width; cell++) {
        const entry = image + corner + (Math.floor(cell / width) * inWidth + (cell % width)) * channels;
        for (let k = 0; k < channels; k++) into[entry + k] = into[entry + k]! + errors[at + k]! * share;
      }
      at += channels;
    }
  }
  return gradient;
};

function pooling(input: TensorInfo, { filterSize, strides, pad, dimRoundingMode }: MaxPoolGradAttrs): PoolInfo {
  type Shape = [number, number, number, number];
  return backend_util.computePool2DInfo(input.shape as Shape, filterSize, strides, 1, pad, dimRoundingMode);
}

/**
 * Returns the pooling windows of one image in row-major order, clipped to the image. `corner` is the flat index of a
 * window's top left entry.
 */
function windowsOf(info: PoolInfo): { corner: number; height: number; width: number }[] {
  const { inChannels, inHeight, inWidth, outHeight, outWidth, filterHeight, filterWidth } = info;
  return Array.from({ length: outHeight * outWidth }, (_, window) => {
    const above = Math.floor(window / outWidth) * info.strideHeight - info.padInfo.top;
    const before = (window % outWidth) * info.strideWidth - info.padInfo.left;
    const top = Math.max(0, above);
    const left = Math.max(0, before);
    return {
      corner: (top * inWidth + left) * inChannels,
      height: Math.min(inHeight, above + filterHeight) - top,
      width: Math.min(inWidth, before + filterWidth) - left,
    };
  });
}
