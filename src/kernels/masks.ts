/** Operations on pruning masks, which hold 1 for each weight that is kept, and 0 for the others. */
import { forEachStrip } from './vectors.ts';
import { run, sliceOf, stripEntries } from './workspace.ts';

/** Of each `BLOCK` consecutive input channels, 2:4 sparsity keeps two (Mishra et al., arXiv:2104.08378). */
export const BLOCK = 4;

/** Sets the pruned values to the positive zero that a file stores. */
export function applyMask(values: Float32Array, mask: Uint8Array): void {
  forEachStrip(values.length, (low, high) => {
    run('applyMask', [values.subarray(low, high)], [sliceOf(mask, low, high)], high - low);
  });
}

/** Writes the magnitudes of `values` to `scores`, and multiplies those of the kept weights by `bonus`. */
export function toScores(scores: Float32Array, values: Float32Array, mask: Uint8Array, bonus: number): void {
  forEachStrip(values.length, (low, high) => {
    const inputs = [values.subarray(low, high), sliceOf(mask, low, high)];
    run('toScores', [sliceOf(scores, low, high)], inputs, high - low, bonus);
  });
}

/** Adds the weights that score at least `threshold` to those that are kept. */
export function keepFrom(scores: Float32Array, threshold: number, mask: Uint8Array): void {
  forEachStrip(scores.length, (low, high) => {
    run('keepFrom', [sliceOf(mask, low, high)], [scores.subarray(low, high)], high - low, threshold);
  });
}

/**
 * Sets `mask` to 1 for the two highest scores of each block, and to 0 for the others.
 *
 * @param stride The distance between neighboring input channels. The arrays hold whole blocks.
 */
export function keepTwoOfFour(scores: Float32Array, stride: number, mask: Uint8Array): void {
  const span = BLOCK * stride;
  const strip = span * Math.ceil(stripEntries() / span);
  for (let low = 0; low < scores.length; low += strip) {
    const high = Math.min(low + strip, span * Math.ceil(scores.length / span));
    run('keepTwoOfFour', [sliceOf(mask, low, high)], [sliceOf(scores, low, high)], high - low, stride);
  }
}

/** Copies the weights `after` some steps, but without the steps of those that were pruned and zero `before` them. */
export function dropPrunedSteps(into: Float32Array, after: Float32Array, before: Float32Array, mask: Uint8Array): void {
  forEachStrip(after.length, (low, high) => {
    const inputs = [after, before, mask].map((each) => sliceOf(each, low, high));
    run('dropPrunedSteps', [sliceOf(into, low, high)], inputs, high - low);
  });
}

export function countZeros(values: Float32Array): number {
  let zeros = 0;
  forEachStrip(values.length, (low, high) => {
    zeros += run('countZeros', [], [values.subarray(low, high)], high - low);
  });
  return zeros;
}
