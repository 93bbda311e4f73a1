/** Sixteen bits of floating point (IEEE 754 binary16), which Node 20 has no typed array for. */

/** The largest finite value. */
export const MAX_HALF = 65_504;

const scratch = new Float32Array(1);
const scratchBits = new Uint32Array(scratch.buffer);

/** The bits of the half nearest to `value`, ties to even; what lies beyond `MAX_HALF` becomes that. */
export function halfBits(value: number): number {
  scratch[0] = Math.min(MAX_HALF, Math.abs(value));
  const bits = scratchBits[0]!;
  const sign = value < 0 || Object.is(value, -0) ? 0x8000 : 0;
  const exponent = (bits >>> 23) - 112;
  // Below the smallest normal half the unit is fixed: 2^-24.
  if (exponent <= 0) return sign | roundToEven(scratch[0] * 2 ** 24);
  return sign | Math.min(0x7bff, roundToEven((bits - (112 << 23)) / 2 ** 13));
}

/** The value of the lowest 16 bits. */
export function halfValue(bits: number): number {
  const exponent = (bits >>> 10) & 0x1f;
  const fraction = bits & 0x3ff;
  const magnitude = exponent === 0 ? fraction * 2 ** -24 : (1024 + fraction) * 2 ** (exponent - 25);
  return bits & 0x8000 ? -magnitude : magnitude;
}

/** The half nearest to `value`. */
export function toHalf(value: number): number {
  return halfValue(halfBits(value));
}

function roundToEven(value: number): number {
  const floor = Math.floor(value);
  const rest = value - floor;
  if (rest !== 0.5) return Math.round(value);
  return floor % 2 === 0 ? floor : floor + 1;
}
