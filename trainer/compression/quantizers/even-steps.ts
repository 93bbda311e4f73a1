import type { CodedTensor } from '../../../src/compression/coded-tensor.ts';
import { histogramOf } from '../../../src/entropy-coding/entropy.ts';
import type { CompensatedRounding } from './compensated-rounding.ts';

/** The number of quantization levels on each side of zero. */
const MAX_MULTIPLE = 127;
/** The step is rounded to this many significant bits, so that all of its multiples are exact in float16. */
const STEP_BITS = 4;

/**
 * Rounds each weight to a multiple of one step size. Most weights end up at or near zero, so the result entropy-codes
 * to fewer bytes than k-means with the same error.
 *
 * @param length the approximate step size
 */
export function quantizeUniform(kernel: Float32Array, length: number, compensated?: CompensatedRounding): CodedTensor {
  const grain = 2 ** (Math.floor(Math.log2(length)) - STEP_BITS + 1);
  const step = grain * Math.round(length / grain);
  // The multiples are shifted by `MAX_MULTIPLE` at first, and then replaced by their codes.
  const codes = new Uint8Array(kernel.length);
  const round = (value: number, place: number) => {
    // Pruned weights stay zero.
    const nearest = kernel[place] === 0 ? 0 : Math.floor(value / step + 0.5);
    const multiple = Math.max(-MAX_MULTIPLE, Math.min(MAX_MULTIPLE, nearest)) | 0;
    codes[place] = MAX_MULTIPLE + multiple;
    return multiple * step;
  };
  if (compensated) compensated.round(kernel.slice(), round);
  else for (let i = 0; i < kernel.length; i++) round(kernel[i]!, i);
  const counts = histogramOf(codes);
  const used = [...counts.keys()].filter((shifted) => shifted !== MAX_MULTIPLE && counts[shifted]! > 0);
  const codeOf = new Uint8Array(counts.length);
  for (const [place, shifted] of used.entries()) codeOf[shifted] = 1 + place;
  for (let i = 0; i < codes.length; i++) codes[i] = codeOf[codes[i]!]!;
  return { codes, codebook: Float32Array.from(used, (shifted) => (shifted - MAX_MULTIPLE) * step) };
}
