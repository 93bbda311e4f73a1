import { type GatherV2Attrs, type KernelFunc, type TensorInfo, util } from '@tensorflow/tfjs-core';
import { kernels } from '../kernel-set.ts';
import { addressOf, type WasmBackend } from './wasm-backend.ts';

/**
 * A fast path for summing over all axes but the last, as in every bias gradient. The stock kernel transposes first and
 * takes two to three times as long. Other sums fall back to `stock`.
 */
export function addingRows(stock: KernelFunc): KernelFunc {
  return (args) => {
    const { x } = args.inputs as { x: TensorInfo };
    const { axis, keepDims } = args.attrs as { axis: number | number[]; keepDims: boolean };
    const axes = util.parseAxisParam(axis, x.shape);
    const last = x.shape.length - 1;
    const leading = last > 0 && axes.length === last && !axes.includes(last);
    if (!leading || keepDims || x.dtype !== 'float32') return stock(args);
    const backend = args.backend as WasmBackend;
    const columns = x.shape[last]!;
    const result = backend.makeOutput([columns], 'float32');
    const [from, into] = [x, result].map((each) => addressOf(each, backend)) as [number, number];
    const rows = x.shape.slice(0, -1).reduce((product, side) => product * side, 1);
    kernels().sumRows(from, into, rows, columns);
    return result;
  };
}

/** Rows shorter than this are copied element by element. */
const LONG_ROW = 16;

/** A fast path for gathering along the first axis of a vector or matrix, for which `stock` is ten times slower. */
export function gatheringRows(stock: KernelFunc): KernelFunc {
  return (args) => {
    const { x, indices } = args.inputs as { x: TensorInfo; indices: TensorInfo };
    const { axis, batchDims } = args.attrs as unknown as GatherV2Attrs;
    const isPlain = x.shape.length <= 2 && axis === 0 && !batchDims && x.dtype === 'float32';
    if (!isPlain || indices.dtype !== 'int32') return stock(args);
    const backend = args.backend as WasmBackend;
    const [count, columns = 1] = x.shape as [number, number?];
    const result = backend.makeOutput([...indices.shape, ...x.shape.slice(1)], 'float32');
    const [table, rows, into] = [x, indices, result].map((each) => backend.typedArrayFromHeap(each)) as Float32Array[];
    for (let place = 0; place < rows!.length; place++) {
      const row = rows![place]!;
      if (!(row >= 0 && row < count)) throw new RangeError(`row index ${row} is out of range for ${count} rows`);
      if (columns >= LONG_ROW) into!.set(table!.subarray(row * columns, (row + 1) * columns), place * columns);
      else for (let i = 0; i < columns; i++) into![place * columns + i] = table![row * columns + i]!;
    }
    return result;
  };
}

/** Adds each row of `x` to the output row given by `segmentIds`. This is the gradient of `gather` and of embeddings. */
export const segmentSum: KernelFunc = ({ inputs, attrs, backend }) => {
  const { x, segmentIds } = inputs as { x: TensorInfo; segmentIds: TensorInfo };
  const { numSegments } = attrs as unknown as { numSegments: number };
  const wasm = backend as WasmBackend;
  const sums = wasm.makeOutput([numSegments, ...x.shape.slice(1)], 'float32');
  const [from, rows, into] = [x, segmentIds, sums].map((each) => wasm.typedArrayFromHeap(each)) as Float32Array[];
  into!.fill(0);
  const columns = into!.length / numSegments;
  for (let row = 0, at = 0; row < rows!.length; row++) {
    const to = rows![row]! * columns;
    for (let i = 0; i < columns; i++, at++) into![to + i]! += from![at]!;
  }
  return sums;
};
