import type { CodedTensor } from '../../../src/compression/coded-tensor.ts';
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
  const multiples = new Int8Array(kernel.length);
  const round = (value: number, place: number) => {
    // Pruned weights stay zero.
    const multiple =
      kernel[place] === 0 ? 0 : Math.max(-MAX_MULTIPLE, Math.min(MAX_MULTIPLE, Math.round(value / step)));
    multiples[place] = multiple;
    return multiple * step;
  };
  if (compensated) compensated.round(kernel.slice(), round);
  else for (let i = 0; i < kernel.length; i++) round(kernel[i]!, i);
  const used = [...new Set(multiples)].filter((multiple) => multiple !== 0).sort((one, other) => one - other);
  const codeOf = new Uint8Array(2 * MAX_MULTIPLE + 1);
  for (const [place, multiple] of used.entries()) codeOf[MAX_MULTIPLE + multiple] = 1 + place;
  return {
    codes: Uint8Array.from(multiples, (multiple) => codeOf[MAX_MULTIPLE + multiple]!),
    codebook: Float32Array.from(used, (multiple) => multiple * step),
  };
}
