import type { Range } from '../sum/delta.ts';
import { areFinite, requireFinite } from '../sum/fixed-point.ts';

/**
 * A stretch of `residual` as a dense code tells it: a copy, in which entries that are not among `positions`, where these are given, are zero.
 * Throws TRAINING_DIVERGED.
 */
export function denseEntries(
  residual: Float32Array,
  positions: Uint32Array | null,
  { low, high }: Range,
): Float32Array {
  const entries = positions === null ? residual.slice(low, high) : new Float32Array(high - low);
  for (const position of positions ?? []) entries[position - low] = residual[position]!;
  if (!areFinite(entries)) entries.forEach(requireFinite);
  return entries;
}
