/** Kernels that only move values. The stock ones loop in JavaScript, or copy what they could share. */

import {
  backend_util,
  type CastAttrs,
  type ConcatAttrs,
  type GatherV2Attrs,
  type KernelFunc,
  type SliceAttrs,
  type SplitVAttrs,
  slice_util,
  type Tensor,
  type TensorInfo,
  type TransposeAttrs,
  util,
} from '@tensorflow/tfjs-core';
import { elementCount } from '../../models/layers/layer.ts';
import { kernels } from '../kernel-set.ts';
import { addressOf, type WasmBackend } from './wasm-backend.ts';

/**
 * An `Identity` kernel that shares its input's memory, which is safe because tensors are immutable. The stock kernel
 * copies every activation and weight that is saved for the backward pass.
 */
export const aliasingIdentity: KernelFunc = ({ inputs, backend }) => {
  const { x } = inputs as { x: TensorInfo };
  (backend as WasmBackend).incRef(x.dataId);
  return { dataId: x.dataId, shape: x.shape, dtype: x.dtype };
};

/** Many gradients cast floats to floats. */
export function aliasingCast(stock: KernelFunc): KernelFunc {
  return (args) => {
    const { dtype } = args.attrs as unknown as CastAttrs;
    return args.inputs['x']!.dtype === dtype ? aliasingIdentity(args) : stock(args);
  };
}

/** The gradient of an embedding transposes without moving an axis. */
export function aliasingTranspose(stock: KernelFunc): KernelFunc {
  return (args) => {
    const { perm } = args.attrs as unknown as TransposeAttrs;
    return perm.every((axis, index) => axis === index) ? aliasingIdentity(args) : stock(args);
  };
}

/** Gathers along the first axis of a vector or matrix. */
export function gatheringRows(stock: KernelFunc): KernelFunc {
  return (args) => {
    const { x, indices } = args.inputs as { x: TensorInfo; indices: TensorInfo };
    const { axis, batchDims } = args.attrs as unknown as GatherV2Attrs;
    const isPlain = x.shape.length <= 2 && axis === 0 && !batchDims && x.dtype === 'float32';
    if (!isPlain || indices.dtype !== 'int32') return stock(args);
    const backend = args.backend as WasmBackend;
    const [count, columns = 1] = x.shape as [number, number?];
    const rows = backend.typedArrayFromHeap(indices);
    const { length } = rows;
    for (let i = 0; i < length; i++) {
      if (rows[i]! < 0 || rows[i]! >= count)
        throw new RangeError(`row index ${rows[i]} is out of range for ${count} rows`);
    }
    const result = backend.makeOutput([...indices.shape, ...x.shape.slice(1)], 'float32');
    kernels().gatherRows(...[x, indices, result].map((each) => addressOf(each, backend)), length, columns);
    return result;
  };
}

export function concatenation(stock: KernelFunc): KernelFunc {
  return (args) => {
    const parts = args.inputs as unknown as TensorInfo[];
    if (parts.some(({ dtype }) => dtype !== 'float32')) return stock(args);
    const backend = args.backend as WasmBackend;
    const shapes = parts.map(({ shape }) => shape);
    const axis = util.parseAxisParam((args.attrs as unknown as ConcatAttrs).axis, shapes[0]!)[0]!;
    backend_util.assertParamsConsistent(shapes, axis);
    const whole = backend.makeOutput(backend_util.computeOutShape(shapes, axis), 'float32');
    copyParts('join', whole, parts, axis, backend);
    return whole;
  };
}

export function splitting(stock: KernelFunc): KernelFunc {
  return (args) => {
    const { x } = args.inputs as { x: TensorInfo };
    if (x.dtype !== 'float32') return stock(args);
    const backend = args.backend as WasmBackend;
    const attrs = args.attrs as unknown as SplitVAttrs;
    const axis = util.parseAxisParam(attrs.axis, x.shape)[0]!;
    const lengths = backend_util.prepareSplitSize(x, attrs.numOrSizeSplits, axis);
    const parts = lengths.map((length) => backend.makeOutput(x.shape.with(axis, length), 'float32'));
    copyParts('split', x, parts, axis, backend);
    return parts;
  };
}

/** Copies between a tensor and its consecutive parts along an axis. */
function copyParts(
  direction: 'join' | 'split',
  whole: TensorInfo,
  parts: readonly TensorInfo[],
  axis: number,
  backend: WasmBackend,
): void {
  const rows = elementCount(whole.shape.slice(0, axis));
  const pitch = elementCount(whole.shape.slice(axis));
  let address = addressOf(whole, backend);
  for (const part of parts) {
    const columns = elementCount(part.shape.slice(axis));
    const ends = [
      [address, 0, pitch],
      [addressOf(part, backend), 0, columns],
    ];
    kernels().copyRows(...(direction === 'split' ? ends : ends.toReversed()).flat(), 1, rows, columns);
    address += Float32Array.BYTES_PER_ELEMENT * columns;
  }
}

/** Crops a batch of images, as the gradient of padding does. Other slices fall back to `stock`. */
export function cropping(stock: KernelFunc): KernelFunc {
  return (args) => {
    const { x } = args.inputs as { x: Tensor };
    const attrs = args.attrs as unknown as SliceAttrs;
    const [begin, size] = slice_util.parseSliceParams(x, attrs.begin, attrs.size) as [number[], number[]];
    if (x.dtype !== 'float32' || x.shape.length !== 4 || size[3] !== x.shape[3]) return stock(args);
    slice_util.assertParamsValid(x, begin, size);
    const backend = args.backend as WasmBackend;
    const [count, height, width, channels] = size as [number, number, number, number];
    const strides = util.computeStrides(x.shape);
    const y = backend.makeOutput(size, 'float32');
    const corner =
      addressOf(x, backend) + Float32Array.BYTES_PER_ELEMENT * slice_util.computeFlatOffset(begin, strides);
    const line = width * channels;
    kernels().copyRows(
      corner,
      strides[0]!,
      strides[1]!,
      addressOf(y, backend),
      height * line,
      line,
      count,
      height,
      line,
    );
    return y;
  };
}
