import type { Clock } from '../../src/system/clock.ts';
import type { Members } from '../membership/members.ts';

/** Counts `limits.seconds` across a peer's restarts. The time between two of its processes does not count. */
export class TimeLimit {
  readonly #clock: Clock;
  readonly #limitMs: number;
  readonly #reached = new AbortController();
  readonly #outlived = new AbortController();
  readonly #timers: (() => void)[] = [];
  #startMs = 0;

  /** @param seconds Null for no limit. */
  constructor(clock: Clock, seconds: number | null) {
    this.#clock = clock;
    this.#limitMs = 1000 * (seconds ?? Number.POSITIVE_INFINITY);
  }

  /** Aborts when the run's time is up. */
  get signal(): AbortSignal {
    return this.#reached.signal;
  }

  /** Aborts when this process alone has run for that long. A peer whose time is up still joins, to get the last updates. */
  get joinSignal(): AbortSignal {
    return this.#outlived.signal;
  }

  get elapsedMs(): number {
    return Math.max(0, this.#clock.nowMs() - this.#startMs);
  }

  start(): void {
    this.#startMs = this.#clock.nowMs();
    this.#after(this.#limitMs, () => {
      this.#reached.abort();
      this.#outlived.abort();
    });
  }

  /** Adds the time of the peer's earlier processes. */
  resume(earlierMs: number): void {
    this.#startMs -= earlierMs;
    const leftMs = this.#limitMs - this.elapsedMs;
    if (leftMs <= 0) this.#reached.abort();
    else this.#after(leftMs, () => this.#reached.abort());
  }

  /** Ends the run once any peer's time is up, because this one may have joined late, or have been down for a while. */
  follow(members: Members): void {
    for (const { status } of members.all()) if (status?.isOvertime) this.#reached.abort();
  }

  stop(): void {
    for (const cancel of this.#timers) cancel();
  }

  #after(delayMs: number, action: () => void): void {
    if (Number.isFinite(delayMs)) this.#timers.push(this.#clock.after(delayMs, action));
  }
}
