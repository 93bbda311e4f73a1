import editDistance from 'damerau-levenshtein';

/** Longer input is truncated, because the edit distance takes quadratic time. */
const MAX_COMPARED_LENGTH = 64;

/** The known name closest to a mistyped one, ignoring case. Null if none is close. */
export function nearest(typed: string, known: readonly string[]): string | null {
  const wanted = typed.slice(0, MAX_COMPARED_LENGTH).toLowerCase();
  let best: string | null = null;
  let bestDistance = Math.max(2, Math.floor(wanted.length / 3)) + 1;
  for (const candidate of known) {
    const distance = editDistance(wanted, candidate.toLowerCase()).steps;
    if (distance >= bestDistance) continue;
    best = candidate;
    bestDistance = distance;
  }
  return best;
}
