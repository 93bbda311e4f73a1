import type { Quantizer } from './quantizer.ts';

/** Symmetric uniform quantization up to the largest magnitude, as used for 8-bit inference (Vanhoucke et al., 2011). */
export const uniformQuantizer: Quantizer = {
  name: 'uniform',
  codebook(values, levels) {
    const most = largest(values);
    const steps = Math.max(1, (levels - 1) >> 1);
    return sortedDistinct(
      Array.from({ length: 2 * steps + 1 }, (_, k) => ((k - steps) * most) / steps).slice(0, levels),
    );
  },
};

/**
 * Quantizes to signed powers of two, starting at the largest magnitude. Hardware can multiply by these with a shift.
 */
export const powerOfTwoQuantizer: Quantizer = {
  name: 'powers-of-two',
  codebook(values, levels) {
    const exponent = Math.round(Math.log2(largest(values) || 1));
    const magnitudes = Array.from({ length: Math.ceil(levels / 2) }, (_, k) => 2 ** (exponent - k));
    return sortedDistinct([...magnitudes, ...magnitudes.map((magnitude) => -magnitude)].slice(0, levels));
  },
};

/**
 * Quantizes to plus or minus the mean magnitude, which minimizes squared error (Rastegari et al., XNOR-Net, ECCV 2016).
 */
export const binaryQuantizer: Quantizer = {
  name: 'binary',
  codebook: (values, levels) => withSigns(meanMagnitude(values, 0), levels),
};

/** The ternary quantizer treats weights below this multiple of the mean magnitude as zero. */
const DEAD_ZONE = 0.7;

/**
 * Quantizes to zero and plus or minus the mean magnitude of the larger weights (Li et al., Ternary Weight Networks,
 * 2016).
 */
export const ternaryQuantizer: Quantizer = {
  name: 'ternary',
  codebook(values, levels) {
    const magnitude = meanMagnitude(values, DEAD_ZONE * meanMagnitude(values, 0));
    return levels < 3 ? withSigns(magnitude, levels) : sortedDistinct([-magnitude, 0, magnitude]);
  },
};

function withSigns(magnitude: number, levels: number): Float32Array {
  return sortedDistinct(levels < 2 ? [0] : [-magnitude, magnitude]);
}

/** Returns the mean of the magnitudes greater than `above`, or `above` itself if there are none. */
function meanMagnitude(values: Float32Array, above: number): number {
  let sum = 0;
  let count = 0;
  for (const value of values) {
    const magnitude = Math.abs(value);
    if (magnitude <= above) continue;
    sum += magnitude;
    count++;
  }
  return count === 0 ? above : sum / count;
}

export function largest(values: Float32Array): number {
  let most = 0;
  for (let i = 0; i < values.length; i++) most = Math.max(most, Math.abs(values[i]!));
  return most;
}

/** Rounds to float32, sorts, and removes duplicates. Tiny values can become equal when rounded. */
export function sortedDistinct(values: readonly number[]): Float32Array {
  return Float32Array.from(new Set(values.map((value) => Math.fround(value) + 0))).sort();
}
