import type { Layout } from '../../models/layout.ts';

/** The most different values of a tensor: a code is a byte, of which 0 stands for what is pruned. */
export const MAX_LEVELS = 255;

/** A tensor of a replica as it is shipped: few values, or plain float32 where its peer does not compress. */
export type ShippedTensor = CodedTensor | Float32Array;

/** One tensor of a small replica: few different values, and for each entry which of them it has. */
export interface CodedTensor {
  /** One per entry, row after row: 0 where it is pruned, else 1 + the place of its value in `codebook`. */
  readonly codes: Uint8Array;
  /** Ascending, each exact in 16 bits of floating point, at most `MAX_LEVELS` of them. */
  readonly codebook: Float32Array;
}

/** Writes the values of a layout's tensors over `into`, the flat vector: what was pruned is zero. */
export function restoreTensors(tensors: readonly ShippedTensor[], layout: Layout, into: Float32Array): void {
  for (const [index, { offset, size }] of layout.tensors.entries()) {
    const tensor = tensors[index]!;
    if (tensor instanceof Float32Array) {
      into.set(tensor, offset);
      continue;
    }
    const { codes, codebook } = tensor;
    for (let i = 0; i < size; i++) into[offset + i] = codes[i] === 0 ? 0 : codebook[codes[i]! - 1]!;
  }
}
