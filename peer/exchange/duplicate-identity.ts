import { type MurmurError, stateError } from '../../src/support/errors.ts';

/**
 * The allowance for clock skew. An update published this long after startup cannot come from an earlier process of this
 * peer.
 */
const MARGIN_MS = 2_000;
/** A clash requires this many updates, `APART_MS` apart. Leftover updates from a dead process arrive all at once. */
const UPDATES = 3;
const APART_MS = 1_000;

/**
 * Detects another process that is running with this peer's identity, for example because a `--state` folder was copied.
 * Such a process keeps publishing updates after this one has started.
 */
export class DuplicateDetector {
  readonly #startMs: number;
  #lastUpdateMs = Number.NEGATIVE_INFINITY;
  #updates = 0;

  constructor(startMs: number) {
    this.#startMs = startMs;
  }

  /**
   * Records an update under this peer's name that this process did not publish. Returns true if a clash is confirmed.
   */
  record(publishedAtMs: number, nowMs: number): boolean {
    if (publishedAtMs < this.#startMs + MARGIN_MS || nowMs - this.#lastUpdateMs < APART_MS) return false;
    this.#lastUpdateMs = nowMs;
    return ++this.#updates >= UPDATES;
  }
}

/** Creates the error for an identity clash. `place` is the path of the peer's state, if it has any. */
export function duplicateFailure(place = '--state'): MurmurError {
  const problem = "another process is running with a copy of this peer's identity key";
  const hint = 'give each peer its own --state folder, and use an empty folder for a new peer';
  return stateError(place, problem, hint);
}
