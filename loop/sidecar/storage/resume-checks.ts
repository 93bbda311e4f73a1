import { stateError } from '../../../src/support/errors.ts';
import { formatCount } from '../../../src/support/format.ts';

/** Where a run has finished. */
export interface RunEnd {
  readonly step: number;
  /** See `Resumption.limit`. */
  readonly limit: number | null;
}

/** What a loop asks of the run in its state folder. */
export interface Resumption {
  /** The step of the checkpoint that the loop has loaded, or 0. */
  readonly step: number;
  /** Its `maxSteps`, or else the steps that its trainer plans. Null if only the loop knows. */
  readonly limit: number | null;
  /** Whether the script was interrupted after this run, and has to pass through it again. */
  readonly isReplay: boolean;
}

/** Throws STATE_UNUSABLE unless the loop continues a finished run. Otherwise a new trial would report the old one's model. */
export function requireContinuation(folder: string, end: RunEnd, { step, limit, isReplay }: Resumption): void {
  if (step > Math.max(end.step, end.limit ?? 0)) throw olderStateError(folder, end.step, step);
  const isRaised = limit === null ? end.limit !== null : limit > (end.limit ?? end.step);
  if (isRaised || isReplay || step >= end.step) return;
  const continuing = `${limit === null ? '' : 'raise max_steps or '}pass step=${end.step}`;
  const hint = `use an empty state folder for a new run; to train this one further, ${continuing}`;
  throw stateError(folder, `holds a run that finished at step ${formatCount(end.step)}`, hint);
}

/** Creates the error for a state folder whose weights would replace later ones that the loop has loaded. */
export function olderStateError(folder: string, stored: number, loaded: number): Error {
  const problem = `holds step ${formatCount(stored)}, which would replace the loaded weights of step ${formatCount(loaded)}`;
  return stateError(folder, problem, 'use an empty state folder to continue from the loaded weights');
}
