/** Runs the kernels of kernels.c: natively where a prebuilt addon loads, and otherwise in WebAssembly. */

import { createRequire } from 'node:module';
import { asBytes } from '../support/bytes.ts';
import { MODULE_BASE64 } from './module.ts';

const PAGE_BYTES = 2 ** 16;

type Kernels = Readonly<Record<string, (...given: number[]) => number>>;

/** The parts of the `WebAssembly` global that are used here. Node's type declarations lack it. */
interface Assembly {
  readonly Memory: new (limits: { initial: number }) => { readonly buffer: ArrayBuffer };
  readonly Module: new (code: Uint8Array) => object;
  readonly Instance: new (module: object, imports: object) => { readonly exports: Kernels };
}

/** Only the pages that are used take memory. */
const WORKSPACE_BYTES = 2 ** 26;
const CACHE_LINE_BYTES = 64;
/** A smaller array may share its pages with others. */
const MIN_HUGE_BYTES = 2 ** 22;

export type Vector = Float32Array | Int32Array | Uint32Array;
/** An array that a kernel reads or writes. */
type Operand = Vector | Uint16Array | Uint8Array;
export type Build = 'avx512' | 'avx2' | 'wasm';
type Addon = Readonly<Record<string, (...operands: (Operand | number)[]) => number>>;

let wasm: ReturnType<typeof instantiate> | undefined;
let addon: Addon | null | undefined;
let loadProblem = 'they are built only for Linux on x64';
let usedBytes = PAGE_BYTES;
let usesHugePages = true;

/** Keeps huge pages from rounding up the workspace, which each thread of a pool has. Call it before the first use. */
export function useSmallPages(): void {
  usesHugePages = false;
}

/** Runs a computation, and then frees what it has allocated in the workspace. */
export function withWorkspace<T>(compute: () => T): T {
  const before = usedBytes;
  try {
    return compute();
  } finally {
    usedBytes = before;
  }
}

/** Returns uninitialized memory, which is valid until the enclosing `withWorkspace` returns. */
export function allocate(length: number): Float32Array {
  if (wasm === undefined) {
    wasm = instantiate(WORKSPACE_BYTES);
    if (usesHugePages) adviseHugePages(new Float32Array(wasm.memory));
  }
  const values = new Float32Array(wasm.memory, usedBytes, length);
  usedBytes += CACHE_LINE_BYTES * (1 + Math.ceil(values.byteLength / CACHE_LINE_BYTES));
  return values;
}

/** Returns values that the kernels can use in place. For WebAssembly, that may be a copy in the workspace. */
export function resident(values: Vector): Float32Array {
  const { buffer, byteOffset } = isNative() ? values : inWorkspace(values);
  return new Float32Array(buffer, byteOffset, values.length);
}

function inWorkspace(values: Operand): Uint8Array {
  const bytes = asBytes(values);
  if (values.buffer === wasm?.memory) return bytes;
  const copy = asBytes(allocate(Math.ceil(bytes.length / Float32Array.BYTES_PER_ELEMENT))).subarray(0, bytes.length);
  copy.set(bytes);
  return copy;
}

/** Calls a kernel with the arrays that it writes, those that it only reads, and its numbers. It checks no bounds. */
export function run(
  kernel: string,
  outputs: readonly Operand[],
  inputs: readonly Operand[],
  ...numbers: number[]
): number {
  if (isNative()) return addon![kernel]!(...outputs, ...inputs, ...numbers);
  return withWorkspace(() => {
    const arrays = [...outputs, ...inputs].map(inWorkspace);
    const result = wasm!.kernels[kernel]!(...arrays.map(({ byteOffset }) => byteOffset), ...numbers);
    for (const [index, output] of outputs.entries())
      if (output.buffer !== wasm!.memory) asBytes(output).set(arrays[index]!);
    return result;
  });
}

/** Returns how many entries a call should take. WebAssembly's copies of them have to stay in the cache. */
export function stripEntries(): number {
  return isNative() ? 2 ** 20 : 2 ** 15;
}

/** Like `subarray`, but throws instead of returning fewer entries than a kernel will access. */
export function sliceOf<T extends Operand>(vector: T, low: number, high: number): T {
  if (!(low >= 0 && high <= vector.length)) throw new RangeError('an operand of a kernel is too short');
  return vector.subarray(low, high) as T;
}

/** Returns a view of doubles that `run` accepts. */
export function wordsOf({ buffer, byteOffset, length }: Float64Array): Int32Array {
  return new Int32Array(buffer, byteOffset, 2 * length);
}

/** Asks the system to back a long vector with huge pages. Call it before the vector is first written. */
export function adviseHugePages(vector: Vector): void {
  if (vector.byteLength >= MIN_HUGE_BYTES && isNative()) run('adviseHugePages', [], [vector], vector.byteLength);
}

export function isNative(): boolean {
  if (addon === undefined) addon = loadAddon('avx512') ?? loadAddon('avx2');
  return addon !== null;
}

/** Returns why the kernels run in WebAssembly, or null if they are native. */
export function nativeProblem(): string | null {
  return isNative() ? null : loadProblem;
}

/** Runs a computation with one build of the kernels, or in WebAssembly if this machine cannot run that. */
export async function withBuild<T>(build: Build, compute: () => T | Promise<T>): Promise<T> {
  addon = loadAddon(build);
  try {
    return await compute();
  } finally {
    addon = undefined;
  }
}

function loadAddon(build: Build): Addon | null {
  if (build === 'wasm' || process.platform !== 'linux' || process.arch !== 'x64') return null;
  try {
    const loaded: Addon = createRequire(import.meta.url)(`./simd-${build}.node`);
    if ('matmul' in loaded) return loaded;
    loadProblem = `the processor lacks ${build.toUpperCase()}`;
  } catch (error) {
    loadProblem = (error as Error).message.split('\n')[0]!;
  }
  return null;
}

/** Creates an instance of kernels.c with this many bytes of memory after its first page, which holds the stack. */
function instantiate(bytes: number): { readonly kernels: Kernels; readonly memory: ArrayBuffer } {
  const { Memory, Module, Instance } = (globalThis as unknown as { WebAssembly: Assembly }).WebAssembly;
  const memory = new Memory({ initial: 1 + Math.ceil(bytes / PAGE_BYTES) });
  const { exports } = new Instance(new Module(Buffer.from(MODULE_BASE64, 'base64')), { env: { memory } });
  return { kernels: exports, memory: memory.buffer };
}
