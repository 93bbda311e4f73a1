import { backend_util, type KernelFunc, type TensorInfo } from '@tensorflow/tfjs-core';
import type { WasmBackend } from './wasm-backend.ts';

type Shape4D = [number, number, number, number];

interface DepthwiseAttributes {
  readonly strides: number | [number, number];
  readonly dilations: number | [number, number];
  readonly pad: 'valid' | 'same' | number;
  readonly filterShape: Shape4D;
  readonly inputShape: Shape4D;
}

/** The gradient of a depthwise convolution's filter, which the stock backend lacks. */
export const depthwiseFilterGradient: KernelFunc = ({ inputs, attrs, backend }) => {
  const { x, dy } = inputs as { x: TensorInfo; dy: TensorInfo };
  const { filterShape, ...window } = attrs as unknown as DepthwiseAttributes;
  const wasm = backend as WasmBackend;
  const gradient = wasm.makeOutput(filterShape, 'float32');
  const [from, errors, into] = [x, dy, gradient].map((each) => wasm.typedArrayFromHeap(each)) as Heaps;
  into.fill(0);
  forEachProduct(infoOf(x.shape as Shape4D, filterShape, window), (image, filter, output) => {
    into[filter]! += from[image]! * errors[output]!;
  });
  return gradient;
};

/** The gradient of a depthwise convolution's input. */
export const depthwiseInputGradient: KernelFunc = ({ inputs, attrs, backend }) => {
  const { dy, filter } = inputs as { dy: TensorInfo; filter: TensorInfo };
  const { inputShape, ...window } = attrs as unknown as DepthwiseAttributes;
  const wasm = backend as WasmBackend;
  const gradient = wasm.makeOutput(inputShape, 'float32');
  const [weights, errors, into] = [filter, dy, gradient].map((each) => wasm.typedArrayFromHeap(each)) as Heaps;
  into.fill(0);
  forEachProduct(infoOf(inputShape, filter.shape as Shape4D, window), (image, entry, output) => {
    into[image]! += weights[entry]! * errors[output]!;
  });
  return gradient;
};

type Heaps = [Float32Array, Float32Array, Float32Array];

function infoOf(input: Shape4D, filter: Shape4D, window: Pick<DepthwiseAttributes, 'strides' | 'dilations' | 'pad'>) {
  const { strides, dilations, pad } = window;
  return backend_util.computeConv2DInfo(input, filter, strides, dilations, pad, undefined, true);
}

/** Calls `visit` for every multiply-add of the convolution, with the flat indices of its input, filter and output. */
function forEachProduct(
  info: backend_util.Conv2DInfo,
  visit: (image: number, filter: number, output: number) => void,
): void {
  const { batchSize, inHeight, inWidth, inChannels, outHeight, outWidth, filterHeight, filterWidth, padInfo } = info;
  const multiplier = info.outChannels / inChannels;
  for (let sample = 0, output = 0; sample < batchSize; sample++) {
    for (let y = 0; y < outHeight; y++) {
      for (let x = 0; x < outWidth; x++, output += info.outChannels) {
        for (let i = 0; i < filterHeight; i++) {
          const row = y * info.strideHeight + i * info.dilationHeight - padInfo.top;
          if (row < 0 || row >= inHeight) continue;
          for (let j = 0; j < filterWidth; j++) {
            const column = x * info.strideWidth + j * info.dilationWidth - padInfo.left;
            if (column < 0 || column >= inWidth) continue;
            const image = ((sample * inHeight + row) * inWidth + column) * inChannels;
            const filter = (i * filterWidth + j) * info.outChannels;
            for (let out = 0; out < info.outChannels; out++) {
              visit(image + Math.floor(out / multiplier), filter + out, output + out);
            }
          }
        }
      }
    }
  }
}
