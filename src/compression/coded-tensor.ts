import type { Layout } from '../config/variable-layout.ts';

/** The largest codebook size. A code is one byte, and code 0 means pruned. */
export const MAX_LEVELS = 255;

/** A tensor as saved in a model file: either quantized or plain float32. */
export type StoredTensor = CodedTensor | Float32Array;

/** A quantized tensor: a codebook, and a code for each entry. */
export interface CodedTensor {
  /** One code per entry, in row-major order: 0 if pruned, otherwise 1 + the index into `codebook`. */
  readonly codes: Uint8Array;
  /** At most `MAX_LEVELS` ascending values, each exactly representable as float16. */
  readonly codebook: Float32Array;
}

/** Decodes the tensors into the flat vector `into`. Pruned entries become zero. */
export function restoreTensors(tensors: readonly StoredTensor[], layout: Layout, into: Float32Array): void {
  for (const [index, { offset, size }] of layout.tensors.entries()) {
    const tensor = tensors[index]!;
    if (tensor instanceof Float32Array) {
      into.set(tensor, offset);
      continue;
    }
    const { codes, codebook } = tensor;
    const values = Float32Array.of(0, ...codebook);
    for (let i = 0; i < size; i++) into[offset + i] = values[codes[i]!]!;
  }
}
