import type { ModelTensor } from './model-layout.ts';

/** The smallest normal float16 number. Below it, the values are evenly spaced. */
const FLOAT16_MIN_NORMAL = 2 ** -14;
/** Adding and subtracting this float32 number rounds to that spacing, 2^-24. */
const SUBNORMAL_ROUNDER = 0.75;

/** Rounds float32 values in place to the nearest value of `precision`, with ties to even, as PyTorch's casts do. */
export function roundTo(precision: ModelTensor['precision'], values: Float32Array): void {
  const bits = new Int32Array(values.buffer, values.byteOffset, values.length);
  if (precision === 'bfloat16') {
    for (let i = 0; i < bits.length; i++) bits[i] = (bits[i]! + 0x7fff + ((bits[i]! >>> 16) & 1)) & ~0xffff;
  } else if (precision === 'float16') {
    for (let i = 0; i < bits.length; i++) {
      const value = values[i]!;
      if (Math.abs(value) < FLOAT16_MIN_NORMAL) values[i] = Math.fround(value + SUBNORMAL_ROUNDER) - SUBNORMAL_ROUNDER;
      else bits[i] = (bits[i]! + 0xfff + ((bits[i]! >>> 13) & 1)) & ~0x1fff;
    }
  }
}
