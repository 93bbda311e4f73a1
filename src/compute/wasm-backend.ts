import { getKernel, type KernelConfig, type TensorInfo, Transpose } from '@tensorflow/tfjs-core';

export const WASM = 'wasm';

/** What our kernels use of TensorFlow.js' `BackendWasm`. */
export interface WasmBackend {
  readonly wasm: {
    readonly asm: { readonly memory: { readonly buffer: ArrayBuffer } };
    _malloc(bytes: number): number;
    _free(address: number): void;
  };
  /** Takes uninitialized memory for a tensor. Views of the heap taken earlier may be dead afterwards: it can grow. */
  makeOutput(shape: readonly number[], dtype: 'float32'): TensorInfo;
  /** Takes memory for a copy of the values. */
  write(values: Float32Array, shape: readonly number[], dtype: 'float32'): object;
  /** Counts one more tensor of this memory. */
  incRef(dataId: object): void;
  disposeData(dataId: object): boolean;
  /** A float32 tensor's entries in place. */
  typedArrayFromHeap(tensor: TensorInfo): Float32Array;
}

/** Where a tensor lies in the module's memory; 0, which is no place, for none. */
export function addressOf(tensor: TensorInfo | null | undefined, backend: WasmBackend): number {
  return tensor ? backend.typedArrayFromHeap(tensor).byteOffset : 0;
}

let scratch = { address: 0, entries: 0 };

/** Memory for one call of a kernel, so many numbers long. The next call may get the same. */
export function scratchOf(entries: number, { wasm }: WasmBackend): number {
  if (entries > scratch.entries) {
    if (scratch.address !== 0) wasm._free(scratch.address);
    scratch = { address: 0, entries: 0 };
    // An address in the upper half of the memory comes as a negative number, and 0 where there is no room.
    const address = wasm._malloc(4 * entries) >>> 0;
    if (address === 0) throw new Error(`no memory for ${4 * entries} bytes: take smaller minibatches or samples`);
    scratch = { address, entries };
  }
  return scratch.address;
}

/** The kernel that now stands under this name for the `wasm` backend. */
export function registered(kernelName: string): KernelConfig {
  return getKernel(kernelName, WASM);
}

/** A copy of `x` with its dimensions in the order `perm`. */
export function transposed(x: TensorInfo, perm: number[], backend: WasmBackend): TensorInfo {
  return registered(Transpose).kernelFunc({ inputs: { x }, backend, attrs: { perm } }) as TensorInfo;
}
