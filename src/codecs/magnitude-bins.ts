/** A bin is a float32's exponent and five bits of its mantissa, so it is 1.6 to 3.1% wide. */
export const BIN_SHIFT = 18;

const word = new Int32Array(1);
const float = new Float32Array(word.buffer);

export function binOf(magnitude: number): number {
  float[0] = magnitude;
  return word[0]! >> BIN_SHIFT;
}

/** Returns the smallest magnitude in a bin. */
export function edgeOf(bin: number): number {
  word[0] = bin << BIN_SHIFT;
  return float[0]!;
}
