import { backend_util, type KernelFunc, type SumAttrs, type TensorInfo, util } from '@tensorflow/tfjs-core';
import { elementCount } from '../../models/layers/layer.ts';
import { kernels } from '../kernel-set.ts';
import { addressOf, type WasmBackend } from './wasm-backend.ts';

/**
 * A fast path for summing over neighboring axes before the last, as in the gradient of a bias or of any other broadcast.
 * The stock kernel transposes first. Other sums fall back to `stock`.
 */
export function addingRows(stock: KernelFunc): KernelFunc {
  return (args) => {
    const { x } = args.inputs as { x: TensorInfo };
    const { axis, keepDims } = args.attrs as unknown as SumAttrs;
    const axes = util.parseAxisParam(axis, x.shape);
    const [first, end] = [Math.min(...axes), Math.max(...axes) + 1];
    if (end - first !== axes.length || end === x.shape.length || x.dtype !== 'float32') return stock(args);
    const backend = args.backend as WasmBackend;
    const kept = x.shape.toSpliced(first, axes.length);
    const result = backend.makeOutput(keepDims ? backend_util.expandShapeToKeepDim(kept, axes) : kept, 'float32');
    const sides = [x.shape.slice(0, first), x.shape.slice(first, end), x.shape.slice(end)].map(elementCount);
    kernels().sumRows(addressOf(x, backend), addressOf(result, backend), ...sides);
    return result;
  };
}

/** Adds each row of `x` to the output row given by `segmentIds`. This is the gradient of `gather` and of embeddings. */
export const segmentSum: KernelFunc = ({ inputs, attrs, backend: given }) => {
  const { x, segmentIds } = inputs as { x: TensorInfo; segmentIds: TensorInfo };
  const { numSegments } = attrs as unknown as { numSegments: number };
  const backend = given as WasmBackend;
  const [rows, ...rowShape] = x.shape as [number, ...number[]];
  const sums = backend.makeOutput([numSegments, ...rowShape], 'float32');
  const tensors = [x, segmentIds, sums].map((each) => addressOf(each, backend));
  kernels().sumSegments(...tensors, rows, numSegments, elementCount(rowShape));
  return sums;
};
