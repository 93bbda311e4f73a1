import type { Range } from '../sum/delta.ts';
import { areFinite, requireFinite } from '../sum/fixed-point.ts';

/**
 * Copies a range of `residual` for a dense codec. If `positions` is given, all other entries are zero. Throws
 * TRAINING_DIVERGED if an entry is not finite.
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
