import { contextCoder } from './context.ts';
import { scalesCoder } from './scales.ts';
import type { TensorContext } from './tensor-coder.ts';
import { statisticsOf } from './tensor-statistics.ts';

/** A smaller tensor is coded quickly enough. */
const MIN_ENTRIES = 2 ** 18;
/** The trial codes one in this many columns. */
const STRIDE = 8;
/** From fewer columns, the context coder cannot learn which rows are dense. */
const MIN_TRIAL_COLUMNS = 32;

/**
 * Predicts from a sample that the context coder, which is by far the slowest, will not beat the scales coder on a large
 * tensor. If the rows form an image, its lead grows with the number of columns, so a sample cannot tell.
 */
export function contextWillLose(codes: Uint8Array, context: TensorContext): boolean {
  const columns = context.shape.at(-1) ?? 1;
  const kept = Math.floor(columns / STRIDE);
  if (codes.length < MIN_ENTRIES || kept < MIN_TRIAL_COLUMNS || statisticsOf(codes, context).side > 0) return false;
  const sample = new Uint8Array((codes.length / columns) * kept);
  for (let first = 0, at = 0; first < codes.length; first += columns) {
    for (let column = 0; column < kept; column++) sample[at++] = codes[first + STRIDE * column]!;
  }
  const ofSample = { ...context, shape: context.shape.with(-1, kept) };
  return contextCoder.encode(sample, ofSample).length > scalesCoder.encode(sample, ofSample).length;
}
