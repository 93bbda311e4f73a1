import type { MurmurError } from '../../src/support/errors.ts';

/** How long to wait for the remaining peers once the run is over, counted from the last sign of progress. */
export const GRACE_MS = 90_000;

/** How a run ended. */
export type SwarmEnding =
  /** All surviving peers finished. */
  | { readonly kind: 'finished' }
  /** Some peers were stopped because they were frozen, or because the grace period expired. */
  | { readonly kind: 'overdue'; readonly unfinished: readonly number[] }
  | { readonly kind: 'interrupted' }
  | { readonly kind: 'failed'; readonly error: MurmurError };
