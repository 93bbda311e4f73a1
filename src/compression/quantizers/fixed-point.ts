import type { Quantizer } from './quantizer.ts';

/** Equal steps around zero up to the largest magnitude: what 8-bit inference uses (Vanhoucke et al., 2011). */
export const uniformQuantizer: Quantizer = {
  name: 'uniform',
  codebook(values, levels) {
    const most = largest(values);
    const steps = Math.max(1, (levels - 1) >> 1);
    return different(Array.from({ length: 2 * steps + 1 }, (_, k) => ((k - steps) * most) / steps).slice(0, levels));
  },
};

/** Signed powers of two down from the largest magnitude: a shift in the place of a product. */
export const powerOfTwoQuantizer: Quantizer = {
  name: 'powers-of-two',
  codebook(values, levels) {
    const exponent = Math.round(Math.log2(largest(values) || 1));
    const magnitudes = Array.from({ length: Math.ceil(levels / 2) }, (_, k) => 2 ** (exponent - k));
    return different([...magnitudes, ...magnitudes.map((magnitude) => -magnitude)].slice(0, levels));
  },
};

/** One magnitude with both signs: the mean, which errs least (Rastegari et al., XNOR-Net, ECCV 2016). */
export const binaryQuantizer: Quantizer = {
  name: 'binary',
  codebook: (values, levels) => withSigns(meanMagnitude(values, 0), levels),
};

/** In `ternaryQuantizer` what is below so many times the mean magnitude becomes 0. */
const DEAD_ZONE = 0.7;

/** Zero, and the mean magnitude of what is not near it with both signs (Li et al., Ternary Weight Networks, 2016). */
export const ternaryQuantizer: Quantizer = {
  name: 'ternary',
  codebook(values, levels) {
    const magnitude = meanMagnitude(values, DEAD_ZONE * meanMagnitude(values, 0));
    return levels < 3 ? withSigns(magnitude, levels) : different([-magnitude, 0, magnitude]);
  },
};

function withSigns(magnitude: number, levels: number): Float32Array {
  return different(levels < 2 ? [0] : [-magnitude, magnitude]);
}

/** Of those that are larger than `above`, or of all where none is. */
function meanMagnitude(values: Float32Array, above: number): number {
  let [sum, count] = [0, 0];
  for (const value of values) {
    const magnitude = Math.abs(value);
    if (magnitude <= above) continue;
    sum += magnitude;
    count++;
  }
  return count === 0 ? above : sum / count;
}

function largest(values: Float32Array): number {
  let most = 0;
  for (let i = 0; i < values.length; i++) most = Math.max(most, Math.abs(values[i]!));
  return most;
}

/** As float32 has them, each once, ascending: tiny ones may become equal. */
export function different(values: readonly number[]): Float32Array {
  return Float32Array.from(new Set(values.map((value) => Math.fround(value) + 0))).sort();
}
