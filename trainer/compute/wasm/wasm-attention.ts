import type { KernelFunc, TensorInfo } from '@tensorflow/tfjs-core';
import type { AttentionSettings, CachedAttentionSettings } from '../../models/layers/scaled-attention.ts';
import { kernels } from '../kernel-set.ts';
import { addressOf, type FusedKernels, scratchOf, type WasmBackend } from './wasm-backend.ts';
import { PACKED_ENTRIES } from './wasm-matmul.ts';

export const attention: FusedKernels = {
  forward({ inputs: { x }, attrs, backend }) {
    const settings = attrs as AttentionSettings;
    return attend(x!, x!.shape[0]! / settings.places, settings.places, settings, backend as WasmBackend);
  },

  gradient({ inputs: { x, dy }, attrs, backend: given }) {
    const { places, heads, causal } = attrs as AttentionSettings;
    const backend = given as WasmBackend;
    const [rows, columns] = x!.shape as [number, number];
    const gradient = backend.makeOutput(x!.shape, 'float32');
    const scratch = scratchOf(2 * places ** 2 + PACKED_ENTRIES, backend);
    const tensors = [x, dy, gradient].map((each) => addressOf(each, backend));
    kernels().attendGradient(...tensors, rows / places, places, heads, columns / 3 / heads, Number(causal), scratch);
    return gradient;
  },
};

/** Writes the rows of `x` into `cache` at their `positions`, which are consecutive, and attends to the cache up to there. */
export const cachedAttention: KernelFunc = ({ inputs, attrs, backend: given }) => {
  const { x, cache, positions } = inputs as Record<'x' | 'cache' | 'positions', TensorInfo>;
  const { heads, queries } = attrs as CachedAttentionSettings;
  const backend = given as WasmBackend;
  const [rows, columns] = x.shape as [number, number];
  const start = backend.typedArrayFromHeap(positions)[0]!;
  backend.typedArrayFromHeap(cache).set(backend.typedArrayFromHeap(x), start * columns);
  return attend(cache, 1, queries, { places: start + rows, heads, causal: true }, backend);
};

/** Returns the outputs of the last `queries` positions of each sample. */
function attend(
  qkv: TensorInfo,
  samples: number,
  queries: number,
  { places, heads, causal }: AttentionSettings,
  backend: WasmBackend,
): TensorInfo {
  const width = qkv.shape[1]! / 3;
  const y = backend.makeOutput([samples * queries, width], 'float32');
  const scratch = scratchOf(queries * places + PACKED_ENTRIES, backend);
  const tensors = [qkv, y].map((each) => addressOf(each, backend));
  kernels().attend(...tensors, samples, places, queries, heads, width / heads, Number(causal), scratch);
  return y;
}
