import { sparseSignBits } from '../entropy-coding/entropy.ts';
import type { Delta, Range } from '../sum/delta.ts';
import { type TensorLayout, tensorSlices } from '../sum/tensor-layout.ts';
import { BLOCKWISE_OVERHEAD_BITS, blockwiseCodec, MAX_BLOCKWISE_BITS, MIN_BLOCKWISE_BITS } from './blockwise.ts';
import { signMagnitudeCodec } from './sign-magnitude.ts';
import type { CodecContext, EncodedDelta } from './update-codec.ts';

/** The highest rate that `encodeAtRate` uses, in bits per parameter. With error feedback, more brings no gain. */
export const MAX_RATE = MAX_BLOCKWISE_BITS + BLOCKWISE_OVERHEAD_BITS;
/** The lowest rate at which every entry is sent. */
export const MIN_DENSE_RATE = MIN_BLOCKWISE_BITS + BLOCKWISE_OVERHEAD_BITS;
/** The rate of top-k at its highest density. */
export const MAX_SPARSE_RATE = 1.25;
/** Above this density, the signs of more entries add little and take long to encode. */
const MAX_DENSITY = 0.3;
/** What the Rice code needs per entry beyond the entropy. */
const RICE_OVERHEAD_BITS = 0.1;

/** Returns the ascending positions of about the `wanted` largest entries in `range`. The caller copies them. */
export type SelectTopK = (range: Range, wanted: number) => Uint32Array;

export interface CodedUpdate {
  /** The ID of the codec. */
  readonly code: number;
  readonly encoded: EncodedDelta;
  readonly delta: Delta;
}

/**
 * Encodes a range of the residual in about `rate` bits per parameter. Low rates send the signs of the top-k entries,
 * and high rates quantize every entry.
 */
export function encodeAtRate(
  residual: Float32Array,
  rate: number,
  context: CodecContext,
  select: SelectTopK,
): CodedUpdate {
  if (rate >= MIN_DENSE_RATE) return encodeDensely(residual, rate, context);
  const positions = topKPerTensor(context.layout, context.range, densityAtRate(rate), select);
  return { code: signMagnitudeCodec.id, ...signMagnitudeCodec.encode(residual, positions, context) };
}

/** Quantizes every entry. The rate must be at least `MIN_DENSE_RATE`. */
export function encodeDensely(residual: Float32Array, rate: number, context: CodecContext): CodedUpdate {
  const codec = blockwiseCodec(Math.min(MAX_BLOCKWISE_BITS, Math.floor(rate - BLOCKWISE_OVERHEAD_BITS)));
  return { code: codec.id, ...codec.encode(residual, null, context) };
}

/** Returns the fraction of entries that an update at this rate contains. */
export function densityAtRate(rate: number): number {
  if (rate >= MIN_DENSE_RATE) return 1;
  // The cost per entry changes slowly with the density, so a few fixed-point iterations suffice.
  let density = Math.min(MAX_DENSITY, rate / 8);
  for (let i = 0; i < 6; i++) density = Math.min(MAX_DENSITY, rate / (sparseSignBits(density) + RICE_OVERHEAD_BITS));
  return density;
}

/**
 * Selects the same fraction of every tensor. With one threshold for all, a tensor with large updates, such as a tied
 * embedding, would take nearly the whole update.
 */
function topKPerTensor(layout: TensorLayout, range: Range, density: number, select: SelectTopK) {
  const slices = [...tensorSlices(layout, range)];
  const wantedOf = ({ low, high }: Range) => Math.ceil(density * (high - low));
  const positions = new Uint32Array(slices.reduce((count, slice) => count + wantedOf(slice), 0));
  let count = 0;
  for (const slice of slices) {
    const selected = select(slice, wantedOf(slice));
    positions.set(selected, count);
    count += selected.length;
  }
  return positions.subarray(0, count);
}
