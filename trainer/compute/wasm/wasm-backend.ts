import { getKernel, type KernelConfig, type KernelFunc, type TensorInfo } from '@tensorflow/tfjs-core';
import { elementCount } from '../../models/layers/layer.ts';

export const WASM = 'wasm';

/** The parts of the TensorFlow.js `BackendWasm` that the custom kernels use. */
export interface WasmBackend {
  readonly wasm: {
    readonly asm: { readonly memory: { readonly buffer: ArrayBuffer } };
    _malloc(bytes: number): number;
    _free(address: number): void;
  };
  /** Allocates an uninitialized tensor. The heap may grow, which invalidates existing views of it. */
  makeOutput(shape: readonly number[], dtype: 'float32'): TensorInfo;
  /** Copies the values into the heap and returns their data ID. */
  write(values: Float32Array | Int32Array, shape: readonly number[], dtype: 'float32' | 'int32'): object;
  /** Increments the reference count of a tensor's data. */
  incRef(dataId: object): void;
  disposeData(dataId: object): boolean;
  getMemoryOffset(dataId: object): number;
  /** Returns a view of a float32 tensor's data in the heap. */
  typedArrayFromHeap(tensor: TensorInfo): Float32Array;
}

/** The two kernels of a fused operation. */
export interface FusedKernels {
  readonly forward: KernelFunc;
  readonly gradient: KernelFunc;
}

/** Copies values into the heap, without the bookkeeping of a `Tensor`. */
export function written(values: Float32Array | Int32Array, shape: readonly number[], backend: WasmBackend): TensorInfo {
  const dtype = values instanceof Int32Array ? 'int32' : 'float32';
  return { dataId: backend.write(values, shape, dtype), shape: shape as number[], dtype };
}

/** Returns the shape of a batch as one matrix per sample, with a column per channel. */
export function asMatrices(shape: readonly number[]): [count: number, rows: number, columns: number] {
  return [shape[0]!, elementCount(shape.slice(1, -1)), shape.at(-1)!];
}

/** Returns a tensor's address in the heap, or 0 (null) if there is no tensor. */
export function addressOf(tensor: TensorInfo | null | undefined, backend: WasmBackend): number {
  return tensor ? backend.getMemoryOffset(tensor.dataId) : 0;
}

/** Scratch memory is aligned to this many bytes, so that no vector in it spans two cache lines. */
const CACHE_LINE = 64;

let scratch = { address: 0, entries: 0 };

/** Returns the address of scratch memory for `entries` floats. It is valid only for one kernel call. */
export function scratchOf(entries: number, { wasm }: WasmBackend): number {
  if (entries > scratch.entries) {
    if (scratch.address !== 0) wasm._free(scratch.address);
    scratch = { address: 0, entries: 0 };
    // `_malloc` returns a negative number for addresses above 2 GiB, and 0 if it fails.
    const address = wasm._malloc(4 * entries + CACHE_LINE) >>> 0;
    if (address === 0) {
      throw new Error(`out of memory allocating ${4 * entries} bytes; use a smaller batch size or smaller samples`);
    }
    scratch = { address, entries };
  }
  return Math.ceil(scratch.address / CACHE_LINE) * CACHE_LINE;
}

/** Like `scratchOf`, but also stores the integers that describe a kernel's shapes, and returns both addresses. */
export function scratchWith(
  sides: readonly number[],
  entries: number,
  backend: WasmBackend,
): { sides: number; scratch: number } {
  const address = scratchOf(entries + sides.length, backend);
  const stored = new Int32Array(backend.wasm.asm.memory.buffer, address + 4 * entries, sides.length);
  stored.set(sides);
  return { sides: stored.byteOffset, scratch: address };
}

/** Returns the kernel that is currently registered under this name for the `wasm` backend. */
export function registeredKernel(kernelName: string): KernelConfig {
  return getKernel(kernelName, WASM);
}
