import type { Clock } from '../../src/support/clock.ts';

/** Splits a loop's time into training and syncing. */
export class SyncTimer {
  /** The training time before the current sync, and the time for which the last one blocked, apart from its wait. */
  readonly times = { computeMs: 0, pausedMs: 0 };
  readonly #clock: Clock;
  readonly #onBlocked: (ms: number) => void;
  /** The times at which the current or last sync began, and at which the loop last resumed training. */
  #beganMs: number | null = null;
  #resumedMs = 0;
  #isSyncing = false;
  #waitedMs = 0;
  #blockedMs: number | undefined;

  constructor(clock: Clock, onBlocked: (ms: number) => void) {
    this.#clock = clock;
    this.#onBlocked = onBlocked;
  }

  /** Whether any sync has begun. */
  get hasBegun(): boolean {
    return this.#beganMs !== null;
  }

  begin(): void {
    if (this.#isSyncing) return;
    this.#isSyncing = true;
    this.#beganMs = this.#clock.nowMs();
    this.times.computeMs = this.#beganMs - this.#resumedMs;
    this.#waitedMs = 0;
    this.#blockedMs = undefined;
  }

  /** Records time that the sync has spent waiting for other peers. */
  waited(ms: number): void {
    this.#waitedMs = ms;
  }

  /** Records that the loop was blocked only for this long, and has been training since. */
  overlapped(blockedMs: number): void {
    this.#blockedMs = blockedMs;
  }

  end(): void {
    this.#isSyncing = false;
    this.#resumedMs = this.#clock.nowMs();
    if (this.#beganMs === null) return;
    const blockedMs = this.#blockedMs ?? this.#resumedMs - this.#beganMs;
    this.#resumedMs = this.#beganMs + blockedMs;
    this.times.pausedMs = blockedMs - this.#waitedMs;
    this.#onBlocked(blockedMs);
  }
}
