import type { StoredTensor } from '../../../src/compression/coded-tensor.ts';
import type { TensorCoder } from '../../../src/compression/tensor-coders/tensor-coder.ts';
import { bestCode, codersNamed } from '../../../src/compression/tensor-coders/tensor-coders.ts';
import type { Layout } from '../../../src/config/variable-layout.ts';
import { sparseSignBits } from '../../../src/entropy-coding/entropy.ts';

/** Approximate bits per parameter in tensors that are never pruned, such as biases. */
const FINE_BITS = 4;

/** Returns the size of the model file that has these trainable tensors. */
export type FileSizer = (tensors: readonly StoredTensor[]) => number;

/** Returns the size of these tensors in a `.mur` file. */
export function tensorBytes(tensors: readonly StoredTensor[], { tensors: slots }: Layout, coder?: string): number {
  const coders = codersNamed(coder);
  return tensors.reduce((sum, tensor, index) => sum + exactBytes(tensor, slots[index]!.shape, coders), 0);
}

/** Returns the size of the tensor's codebook and data in a `.mur` file. */
function exactBytes(tensor: StoredTensor, shape: readonly number[], coders: readonly TensorCoder[]): number {
  if (tensor instanceof Float32Array) return tensor.byteLength;
  const { codes, codebook } = tensor;
  return 2 * codebook.length + bestCode(codes, { shape, levels: codebook.length }, coders).payload.length;
}

/** Estimates, before training, the weight density at which the trainable tensors will take `bytes` bytes. */
export function densityFor(bytes: number, { tensors }: Layout, levels: number | null): number {
  const entries = (isKernel: boolean) =>
    tensors.reduce((sum, { role, size }) => sum + ((role === 'kernel') === isKernel ? size : 0), 0);
  const left = 8 * bytes - FINE_BITS * entries(false);
  const bitsOf = (density: number) =>
    density * entries(true) * (sparseSignBits(density) - 1 + (levels === null ? 32 : Math.log2(levels)));
  let low = 1e-5;
  let high = 1;
  for (let i = 0; i < 30; i++) {
    const middle = Math.sqrt(low * high);
    if (bitsOf(middle) < left) low = middle;
    else high = middle;
  }
  return bitsOf(1) <= left ? 1 : low;
}
