import { MODULE_BASE64 } from './module.ts';

export const PAGE_BYTES = 2 ** 16;

type Kernels = Readonly<Record<string, (...given: number[]) => number>>;

/** The parts of the `WebAssembly` global that are used here. Node's type declarations lack it. */
interface Assembly {
  readonly Memory: new (limits: { initial: number }) => { readonly buffer: ArrayBuffer };
  readonly Module: new (code: Uint8Array) => object;
  readonly Instance: new (module: object, imports: object) => { readonly exports: Kernels };
}

/** Creates an instance of kernels.c with this many bytes of memory after its first page, which holds the stack. */
export function instantiate(bytes: number): { readonly kernels: Kernels; readonly memory: ArrayBuffer } {
  const { Memory, Module, Instance } = (globalThis as unknown as { WebAssembly: Assembly }).WebAssembly;
  const memory = new Memory({ initial: 1 + Math.ceil(bytes / PAGE_BYTES) });
  const { exports } = new Instance(new Module(Buffer.from(MODULE_BASE64, 'base64')), { env: { memory } });
  return { kernels: exports, memory: memory.buffer };
}
