import type { Clock } from '../../../src/system/clock.ts';

/** Splits a loop's time into training and syncing, and measures the sidecar's part in its transfers. */
export class SyncTimer {
  /** The training time before the current sync, and the time for which the last one blocked, apart from its wait and the sidecar's work. */
  readonly times = { computeMs: 0, pausedMs: 0 };
  readonly #clock: Clock;
  readonly #onBlocked: (ms: number) => void;
  /** The times at which the current or last sync began, and at which the loop last resumed training. */
  #beganMs: number | null = null;
  #resumedMs = 0;
  #isSyncing = false;
  #waitedMs = 0;
  #blockedMs: number | undefined;
  #ownPauseMs: number | undefined;
  #copyMs = 0;
  #encodingMs = 0;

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
    this.#ownPauseMs = undefined;
  }

  /** Records time that the sync has spent waiting for other peers. */
  waited(ms: number): void {
    this.#waitedMs = ms;
  }

  /** Records that the loop trains on during this sync, and its times since the last one began. See `SyncedSteps`. */
  overlapped(blockedMs: number, waitedMs: number): void {
    this.#ownPauseMs = Math.max(0, blockedMs - waitedMs);
    this.#blockedMs = blockedMs;
    this.times.computeMs = Math.max(0, this.times.computeMs - blockedMs);
  }

  /** Records the time that the sync has spent on encoding. */
  published(encodingMs: number): void {
    this.#encodingMs = encodingMs;
  }

  /** @param copyMs The time of its transfers. */
  end(copyMs: number): void {
    this.#isSyncing = false;
    this.#resumedMs = this.#clock.nowMs();
    if (this.#beganMs === null) return;
    const blockedMs = this.#blockedMs ?? this.#resumedMs - this.#beganMs;
    if (this.#blockedMs !== undefined) this.#resumedMs = this.#beganMs;
    this.times.pausedMs = this.#ownPauseMs ?? Math.max(0, blockedMs - this.#waitedMs - copyMs - this.#encodingMs);
    this.#onBlocked(blockedMs);
  }

  /** Records time that the sync has spent on its transfers. */
  copied(ms: number): void {
    this.#copyMs += ms;
  }

  /** Returns the time of the transfers since the last call. */
  takeCopyMs(): number {
    const copyMs = this.#copyMs;
    this.#copyMs = 0;
    return copyMs;
  }
}
