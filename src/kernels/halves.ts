/** Converts between float32 and the bits of 16-bit floats. */
import { forEachStrip } from './vectors.ts';
import { run, sliceOf } from './workspace.ts';

export const halfPrecisions = ['bfloat16', 'float16'] as const;
export type HalfPrecision = (typeof halfPrecisions)[number];

export function fromHalves(into: Float32Array, halves: Uint16Array, precision: HalfPrecision): void {
  const kernel = precision === 'bfloat16' ? 'fromBfloat16' : 'fromFloat16';
  forEachStrip(halves.length, (low, high) => {
    run(kernel, [sliceOf(into, low, high)], [halves.subarray(low, high)], high - low);
  });
}

/** Rounds to the nearest value, with ties to even, as PyTorch's casts do. NaN is not preserved. */
export function toHalves(into: Uint16Array, values: Float32Array, precision: HalfPrecision): void {
  const kernel = precision === 'bfloat16' ? 'toBfloat16' : 'toFloat16';
  forEachStrip(values.length, (low, high) => {
    run(kernel, [sliceOf(into, low, high)], [values.subarray(low, high)], high - low);
  });
}
