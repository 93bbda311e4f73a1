/** Of each `BLOCK` consecutive input channels, 2:4 sparsity keeps two (Mishra et al., arXiv:2104.08378). */
export const BLOCK = 4;

/**
 * Sets `mask` to 1 for the two highest scores of each block, and to 0 for the others.
 *
 * @param stride The distance between neighboring input channels. The arrays hold whole blocks.
 */
export function keepTwoOfFour(scores: Float32Array, stride: number, mask: Uint8Array): void {
  for (let base = 0; base < scores.length; base += BLOCK * stride) {
    for (let i = base; i < base + stride; i++) {
      const a = scores[i]!;
      const b = scores[i + stride]!;
      const c = scores[i + 2 * stride]!;
      const d = scores[i + 3 * stride]!;
      // Each entry counts the others that it beats. The earlier one wins a tie.
      mask[i] = (+(a >= b) + +(a >= c) + +(a >= d)) >> 1;
      mask[i + stride] = (+(b > a) + +(b >= c) + +(b >= d)) >> 1;
      mask[i + 2 * stride] = (+(c > a) + +(c > b) + +(c >= d)) >> 1;
      mask[i + 3 * stride] = (+(d > a) + +(d > b) + +(d > c)) >> 1;
    }
  }
}
