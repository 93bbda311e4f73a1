import type { Summary } from '../trainer/results/trainer-summary.ts';

/** Thrown when a call is stopped through its `signal`. The signal's reason is in `cause`. */
export class AbortError extends Error {
  override readonly name = 'AbortError';
  /** The code that Node.js uses for aborted operations. */
  readonly code = 'ABORT_ERR';
  /** The results of an aborted `run` up to that point. Null for other calls, or if the run had not started. */
  readonly summary: Summary | null;

  constructor(cause: unknown, summary: Summary | null = null) {
    super('the operation was aborted', { cause });
    this.summary = summary;
  }
}
