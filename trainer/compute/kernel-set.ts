import { createRequire } from 'node:module';
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { findBackend } from '@tensorflow/tfjs-core';
import { type NativeVectors, useNativeVectors } from '../../src/kernels/float-vectors.ts';
import { isNative, run } from '../../src/kernels/workspace.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { nativeKernelsFile } from './tensorflow/native-builds.ts';
import { WASM, type WasmBackend } from './wasm/wasm-backend.ts';

/** The exports of `kernels/kernels.cc`. Pointer arguments are addresses in the `wasm` backend's heap, or 0 for null. */
const kernelNames = [
  'multiply',
  'convolve',
  'filterGradient',
  'foldedGradient',
  'convolveInTiles',
  'filterGradientInTiles',
  'depthwise',
  'depthwiseInputGradient',
  'depthwiseFilterGradient',
  'activate',
  'activateGradient',
  'rectified',
  'rectifiedGradient',
  'dropoutMask',
  'combine',
  'sumRows',
  'copyRows',
  'gatherRows',
  'sumSegments',
  'maxPoolGradient',
  'averagePoolGradient',
  'averageRows',
  'averageRowsGradient',
  'maxRows',
  'maxRowsGradient',
  'normalizeGroups',
  'normalizeGroupsGradient',
  'normalizeRows',
  'normalizeRowsGradient',
  'normalizeColumns',
  'normalizeColumnsGradient',
  'attend',
  'attendGradient',
  'orthogonalize',
] as const;
export type KernelName = (typeof kernelNames)[number];
export type KernelSet = Readonly<Record<KernelName, (...given: number[]) => void>>;

/** `portable` is WebAssembly and gives identical results on every processor. `native` is compiled for the host. */
export type KernelSetName = 'portable' | 'native';

/** Stack size of the WebAssembly kernels. */
const STACK_BYTES = 2 ** 16;

/** A product with at most this many rows is limited by memory, and `kernels.cc` has a faster path for it. */
const FEW_ROWS = 4;

const MAX_CODE_BYTES = 2 ** 20;

const loaded = new Map<KernelSetName, KernelSet>();
let current: KernelSet | null = null;
let vectors: NativeVectors | null = null;
let addon: NativeKernels | null = null;
let threads = availableParallelism();

/** Sets how many threads the native kernels use for this Node thread (default: one per core). Results do not change. */
export function useKernelThreads(count: number): void {
  threads = count;
  addon?.useThreads(count);
}

/** Loads and selects a kernel set. The `wasm` backend must be started. Throws if the native set is not compiled. */
export function loadKernels(name: KernelSetName): void {
  if (!loaded.has(name)) loaded.set(name, name === 'portable' ? portable() : native());
  useKernels(name);
}

/** Selects the kernel set for all later `wasm` operations and for the routines in `vectors.ts`. */
export function useKernels(name: KernelSetName): void {
  current = loaded.get(name) ?? null;
  useNativeVectors(name === 'native' ? vectors : null);
}

/** Returns the selected kernel set. */
export function kernels(): KernelSet {
  return current!;
}

/** The parts of the `WebAssembly` global that are used here. Node's type declarations lack it. */
interface Assembly {
  readonly Module: new (code: Uint8Array) => object;
  readonly Instance: new (module: object, imports: object) => { readonly exports: Record<string, unknown> };
}

function portable(): KernelSet {
  const { wasm } = findBackend(WASM) as unknown as WasmBackend;
  const { Module, Instance } = (globalThis as unknown as { WebAssembly: Assembly }).WebAssembly;
  const file = fileURLToPath(new URL('./kernels/kernels.wasm', import.meta.url));
  const code = new Module(nodeDisk.readNow(file, MAX_CODE_BYTES)!);
  const { exports } = new Instance(code, { env: { memory: wasm.asm.memory } });
  const { __stack_pointer: stack, ...functions } = exports;
  // The module shares the backend's memory, so its stack is allocated there. The top must be 16-byte aligned.
  (stack as { value: number }).value = (wasm._malloc(STACK_BYTES) + STACK_BYTES) & ~15;
  const set = functions as unknown as KernelSet;
  return {
    ...set,
    multiply(...given) {
      const [, , , , , , , rows] = given as Arguments;
      if (isNative() && rows > FEW_ROWS) multiplyNatively(wasm.asm.memory.buffer, given);
      else set.multiply(...given);
    },
  };
}

/** Gives the same bits as the `multiply` of WebAssembly, but uses the processor's widest vectors. */
function multiplyNatively(memory: ArrayBuffer, given: readonly number[]): void {
  const [a, aRow, aColumn, b, bRow, bColumn, c, rows, columns, inner, bias, relu, scratch] = given as Arguments;
  const at = (address: number) => new Float32Array(memory, address);
  const numbers = [rows, columns, inner, aRow, aColumn, bRow, bColumn, Number(bias !== 0), relu];
  run('layerMatmul', [at(c), at(scratch)], [at(a), at(b), at(bias)], ...numbers);
}

type Arguments = [
  number,
  number,
  number,
  number,
  number,
  number,
  number,
  number,
  number,
  number,
  number,
  number,
  number,
];

/** The exports of `kernels/addon.cc`. */
type NativeKernels = Record<KernelName, (memory: ArrayBuffer, ...given: number[]) => void> &
  NativeVectors & { useThreads(count: number): void };

function loadAddon(): NativeKernels {
  try {
    return createRequire(import.meta.url)(`./kernels/${nativeKernelsFile()}`);
  } catch (error) {
    const message = 'the native kernels are not compiled for this machine; run: murmur setup kernels';
    throw new Error(message, { cause: error });
  }
}

function native(): KernelSet {
  const { wasm } = findBackend(WASM) as unknown as WasmBackend;
  const loaded = loadAddon();
  loaded.useThreads(threads);
  addon = loaded;
  vectors = loaded;
  const bound = kernelNames.map((name) => {
    const kernel = loaded[name];
    // Look up the buffer on every call, because it is replaced when the memory grows.
    return [name, (...given: number[]) => kernel(wasm.asm.memory.buffer, ...given)];
  });
  return Object.fromEntries(bound) as KernelSet;
}
