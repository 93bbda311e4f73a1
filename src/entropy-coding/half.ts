/** The largest finite float16 (IEEE 754 binary16). */
export const MAX_HALF = 65_504;

/** Rounds `value` to float32 and then to float16, as PyTorch does, but clamps to ±`MAX_HALF` instead of overflowing. */
export function toHalf(value: number): number {
  return Math.f16round(Math.fround(Math.max(-MAX_HALF, Math.min(MAX_HALF, value))));
}
