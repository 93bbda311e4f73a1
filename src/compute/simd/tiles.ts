import { MODULE_BASE64 } from './module.ts';

/** Number of entries that a kernel processes per call. All of its operands then fit in the level 2 cache. */
export const TILE = 2 ** 13;
/** Kernels process whole blocks of this many entries, so each tile is padded with zeros. */
const STRIDE = 64;
const OPERANDS = 3;
export const PAGE_BYTES = 2 ** 16;
/**
 * Operands start this far from each other and from the start of a 4 KiB page, where large arrays begin. Copies between
 * nearly equal page offsets are four times slower on AMD processors.
 */
const STAGGER_BYTES = 640;
const OPERAND_BYTES = 4 * TILE + STAGGER_BYTES;

export type Vector = Float32Array | Int32Array | Uint32Array;
export type Kernels = Readonly<Record<string, (...given: number[]) => number>>;

/** The parts of the `WebAssembly` global that are used here. Node's type declarations lack it. */
interface Assembly {
  readonly Memory: new (limits: { initial: number }) => { readonly buffer: ArrayBuffer };
  readonly Module: new (code: Uint8Array) => object;
  readonly Instance: new (module: object, imports: object) => { readonly exports: Kernels };
}

/** The memory for one operand of a kernel. */
export class Operand {
  readonly address: number;
  readonly words: Int32Array;
  readonly bytes: Uint8Array;

  constructor(memory: ArrayBuffer, address: number) {
    this.address = address;
    this.words = new Int32Array(memory, address, TILE);
    this.bytes = new Uint8Array(memory, address, 4 * TILE);
  }

  /** Copies `count` entries of `vector` in, starting at `low`, and returns the operand's address. */
  load(vector: Vector, low: number, count: number): number {
    this.words.set(new Int32Array(vector.buffer, vector.byteOffset + 4 * low, count));
    if (count % STRIDE !== 0) this.words.fill(0, count, count + STRIDE - (count % STRIDE));
    return this.address;
  }

  /** Copies `count` entries out, to `vector` from `low` on. */
  store(vector: Vector, low: number, count: number): void {
    new Int32Array(vector.buffer, vector.byteOffset + 4 * low, count).set(this.words.subarray(0, count));
  }
}

interface Simd {
  readonly kernels: Kernels;
  readonly operands: readonly [Operand, Operand, Operand];
}

let instance: Simd | undefined;

/**
 * Returns this thread's instance of kernels.c. The vectors of a large model do not fit in WebAssembly's memory, so
 * callers copy them through the operands, one tile at a time.
 */
export function simd(): Simd {
  if (instance !== undefined) return instance;
  const { kernels, memory } = instantiate(STAGGER_BYTES + OPERANDS * OPERAND_BYTES);
  const operand = (index: number) => new Operand(memory, PAGE_BYTES + STAGGER_BYTES + index * OPERAND_BYTES);
  instance = { kernels, operands: [operand(0), operand(1), operand(2)] };
  return instance;
}

/** Creates an instance of kernels.c with this many bytes of memory after its first page, which holds the stack. */
export function instantiate(bytes: number): { readonly kernels: Kernels; readonly memory: ArrayBuffer } {
  const { Memory, Module, Instance } = (globalThis as unknown as { WebAssembly: Assembly }).WebAssembly;
  const memory = new Memory({ initial: 1 + Math.ceil(bytes / PAGE_BYTES) });
  const { exports } = new Instance(new Module(Buffer.from(MODULE_BASE64, 'base64')), { env: { memory } });
  return { kernels: exports, memory: memory.buffer };
}

/** Calls `visit` for each tile of a vector of this length. */
export function forEachTile(length: number, visit: (low: number, count: number) => void): void {
  for (let low = 0; low < length; low += TILE) visit(low, Math.min(TILE, length - low));
}
