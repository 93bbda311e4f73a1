import type { CodedTensor } from '../model/coded-tensor.ts';
import type { CompensatedRounding } from './compensated-rounding.ts';

/** Steps on either side of zero. */
const MOST = 127;
/** Significant bits of a step: so that its multiples are exact in 16 bits of floating point. */
const STEP_BITS = 4;

/**
 * A kernel whose entries are multiples of one step, and zero where they are nearest to that. Few of them are far from zero, so that a code takes
 * less for them than for as many values by k-means that err as much.
 *
 * @param length of a step, about
 */
export function inEvenSteps(kernel: Float32Array, length: number, compensated?: CompensatedRounding): CodedTensor {
  const grain = 2 ** (Math.floor(Math.log2(length)) - STEP_BITS + 1);
  const step = grain * Math.round(length / grain);
  const multiples = new Int8Array(kernel.length);
  const round = (value: number, place: number) => {
    // What is pruned stays so.
    const multiple = kernel[place] === 0 ? 0 : Math.max(-MOST, Math.min(MOST, Math.round(value / step)));
    multiples[place] = multiple;
    return multiple * step;
  };
  if (compensated) compensated.round(kernel.slice(), round);
  else for (let i = 0; i < kernel.length; i++) round(kernel[i]!, i);
  const used = [...new Set(multiples)].filter((multiple) => multiple !== 0).sort((one, other) => one - other);
  const codeOf = new Uint8Array(2 * MOST + 1);
  for (const [place, multiple] of used.entries()) codeOf[MOST + multiple] = 1 + place;
  return {
    codes: Uint8Array.from(multiples, (multiple) => codeOf[MOST + multiple]!),
    codebook: Float32Array.from(used, (multiple) => multiple * step),
  };
}
