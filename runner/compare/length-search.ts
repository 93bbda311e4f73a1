/** Finds the shortest run whose final model meets the target. */
import type { LengthRange } from './comparison.ts';

/** Lengths come from one geometric series of round numbers, so that other commands can reuse their runs. */
const LENGTHS_PER_DECADE = 12;
const DECADES = { first: -6, last: 12 };
/** A search that goes up at most doubles the length, because long runs are expensive. */
const MAX_STRIDE_UP = 4;
/** Final scores are noisy, so one miss does not show that all shorter runs miss. */
const CONFIRMING_MISSES = 2;

/** A run that has been made. */
export interface Attempt {
  readonly length: number;
  readonly meetsTarget: boolean;
}

export interface SearchStart {
  readonly length: number;
  /** How many places of the series the answer may be away. */
  readonly stride: number;
}

/** Returns the lengths that a search can try, in ascending order. */
export function candidateLengths({ shortest, isWhole }: Omit<LengthRange, 'own'>): number[] {
  const series = Array.from({ length: (DECADES.last - DECADES.first) * LENGTHS_PER_DECADE }, (_, index) =>
    Number((10 ** (DECADES.first + index / LENGTHS_PER_DECADE)).toPrecision(2)),
  );
  return [...new Set(isWhole ? series.map(Math.round) : series)].filter((length) => length >= shortest);
}

/**
 * Returns the length to try next, or null if the shortest sufficient one is known. The search takes growing strides from
 * its start until it has passed the target, then bisects, and confirms its answer with a second miss.
 *
 * @param maxStrideUp Raise it if the runs are still so short that their start costs more than their steps.
 */
export function nextLength(
  candidates: readonly number[],
  attempts: readonly Attempt[],
  start: SearchStart,
  maxStrideUp = MAX_STRIDE_UP,
): number | null {
  const first = placeOf(candidates, start.length);
  const { met, missed } = bracketOf(candidates, attempts);
  if (missed < first && first < met) return candidates[first]!;
  if (!Number.isFinite(met))
    return candidates[missed + Math.min(maxStrideUp, Math.max(start.stride, missed - first))] ?? null;
  if (!Number.isFinite(missed))
    return met === 0 ? null : candidates[Math.max(0, met - Math.max(start.stride, first - met))]!;
  if (met - missed > 1) return candidates[(met + missed) >> 1]!;
  const confirmation = met - CONFIRMING_MISSES;
  const isConfirmed = attempts.some(({ length }) => placeOf(candidates, length) === confirmation);
  return confirmation < 0 || isConfirmed ? null : candidates[confirmation]!;
}

/** Whether the shortest sufficient length is known well enough to interpolate it. */
export function isBracketed(candidates: readonly number[], attempts: readonly Attempt[]): boolean {
  const { met, missed } = bracketOf(candidates, attempts);
  return met - missed <= MAX_STRIDE_UP / 2;
}

/** Returns the places of the shortest run that has met the target, and of the longest one before it. Either may be infinite. */
function bracketOf(candidates: readonly number[], attempts: readonly Attempt[]): { met: number; missed: number } {
  const placesOf = (meets: boolean) =>
    attempts.filter(({ meetsTarget }) => meetsTarget === meets).map(({ length }) => placeOf(candidates, length));
  const met = Math.min(...placesOf(true));
  return { met, missed: Math.max(...placesOf(false).filter((place) => place < met)) };
}

/** Returns the index of the first candidate that is at least as long, or else of the last one. */
export function placeOf(candidates: readonly number[], length: number): number {
  const place = candidates.findIndex((each) => each >= length);
  return place < 0 ? candidates.length - 1 : place;
}
