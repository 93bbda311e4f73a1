/** Conversions for float16 (IEEE 754 binary16). Node 20 has no Float16Array. */

/** The largest finite float16. */
export const MAX_HALF = 65_504;

const scratch = new Float32Array(1);
const scratchBits = new Uint32Array(scratch.buffer);

/** Returns the bits of the nearest float16, rounding ties to even and clamping to ±`MAX_HALF`. */
export function halfBits(value: number): number {
  scratch[0] = Math.min(MAX_HALF, Math.abs(value));
  const bits = scratchBits[0]!;
  const sign = value < 0 || Object.is(value, -0) ? 0x8000 : 0;
  const exponent = (bits >>> 23) - 112;
  // Subnormal float16 values are multiples of 2^-24.
  if (exponent <= 0) return sign | roundToEven(scratch[0] * 2 ** 24);
  return sign | Math.min(0x7bff, roundToEven((bits - (112 << 23)) / 2 ** 13));
}

/** Decodes the float16 in the lowest 16 bits. */
export function halfValue(bits: number): number {
  const exponent = (bits >>> 10) & 0x1f;
  const fraction = bits & 0x3ff;
  const magnitude = exponent === 0 ? fraction * 2 ** -24 : (1024 + fraction) * 2 ** (exponent - 25);
  return bits & 0x8000 ? -magnitude : magnitude;
}

/** Rounds `value` to the nearest float16. */
export function toHalf(value: number): number {
  return halfValue(halfBits(value));
}

function roundToEven(value: number): number {
  const floor = Math.floor(value);
  const rest = value - floor;
  if (rest !== 0.5) return Math.round(value);
  return floor % 2 === 0 ? floor : floor + 1;
}
