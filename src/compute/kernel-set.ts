import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { findBackend } from '@tensorflow/tfjs-core';
import { nodeDisk } from '../support/disk.ts';
import { loadAddon } from './native-loop.ts';
import { type NativeVectors, useNativeVectors } from './vectors.ts';
import { WASM, type WasmBackend } from './wasm-backend.ts';

/** What `kernels/kernels.cc` has. Pointers are addresses in the memory of TensorFlow.js' `wasm` module, 0 for none. */
const kernelNames = [
  'multiply',
  'convolve',
  'filterGradient',
  'foldedGradient',
  'convolveInTiles',
  'filterGradientInTiles',
  'gated',
  'gatedGradient',
  'rectified',
  'rectifiedGradient',
  'sumRows',
  'poolGradient',
  'normaliseRows',
  'normaliseRowsGradient',
  'normaliseColumns',
  'normaliseColumnsGradient',
  'attend',
  'attendGradient',
  'orthogonalise',
] as const;
export type KernelName = (typeof kernelNames)[number];
export type KernelSet = Readonly<Record<KernelName, (...given: number[]) => void>>;

/** `portable` gives the same bits on every processor. */
export type KernelSetName = 'portable' | 'native';

/** Of the functions that WebAssembly code calls, and what they keep on it. */
const STACK_BYTES = 2 ** 16;

const MOST_CODE_BYTES = 2 ** 20;

const loaded = new Map<KernelSetName, KernelSet>();
let current: KernelSet | null = null;
let vectors: NativeVectors | null = null;
let addon: NativeKernels | null = null;
let threads = availableParallelism();

/** How many threads the native kernels take for this thread of Node; one a processor where nobody tells. No bit of a result depends on it. */
export function useKernelThreads(count: number): void {
  threads = count;
  addon?.useThreads(count);
}

/** Loads a set once. Throws where the native one was not built. To be called with the `wasm` backend started. */
export function loadKernels(name: KernelSetName): void {
  if (!loaded.has(name)) loaded.set(name, name === 'portable' ? portable() : native());
  useKernels(name);
}

/** Has all that is computed on `wasm` from now on be done by these kernels, and the work on a peer's vectors. */
export function useKernels(name: KernelSetName): void {
  current = loaded.get(name) ?? null;
  useNativeVectors(name === 'native' ? vectors : null);
}

/** The kernels in use. */
export function kernels(): KernelSet {
  return current!;
}

/** Node's own types say nothing of it. */
interface Assembly {
  readonly Module: new (code: Uint8Array) => object;
  readonly Instance: new (module: object, imports: object) => { readonly exports: Record<string, unknown> };
}

function portable(): KernelSet {
  const { wasm } = findBackend(WASM) as unknown as WasmBackend;
  const { Module, Instance } = (globalThis as unknown as { WebAssembly: Assembly }).WebAssembly;
  const file = fileURLToPath(new URL('kernels/kernels.wasm', import.meta.url));
  const code = new Module(nodeDisk.readNow(file, MOST_CODE_BYTES)!);
  const { exports } = new Instance(code, { env: { memory: wasm.asm.memory } });
  const { __stack_pointer: stack, ...functions } = exports;
  // It shares the memory, and so has to be given a stack of its own there. Its code counts on the top being a multiple of 16.
  (stack as { value: number }).value = (wasm._malloc(STACK_BYTES) + STACK_BYTES) & ~15;
  return functions as unknown as KernelSet;
}

/** `kernels/addon.cc` */
type NativeKernels = Record<KernelName, (memory: ArrayBuffer, ...given: number[]) => void> &
  NativeVectors & { useThreads(count: number): void };

function native(): KernelSet {
  const { wasm } = findBackend(WASM) as unknown as WasmBackend;
  const loaded = loadAddon() as NativeKernels;
  loaded.useThreads(threads);
  addon = loaded;
  vectors = loaded;
  const bound = kernelNames.map((name) => {
    const kernel = loaded[name];
    // The buffer is another one when the memory has grown.
    return [name, (...given: number[]) => kernel(wasm.asm.memory.buffer, ...given)];
  });
  return Object.fromEntries(bound) as KernelSet;
}
