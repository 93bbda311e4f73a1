import type { Clock } from '../../src/system/clock.ts';
import { BUDGET_SHARE } from './round-plan.ts';

/**
 * A peer still counts as catching up for this long after it was last seen to be behind. The grace period is needed
 * because a peer may unsubscribe briefly while it catches up.
 */
const CATCH_UP_GRACE_MS = 3_000;

export interface SendAllowanceInit {
  /** The limit on the average upload rate in bytes per second, or null for none. */
  readonly budget: number | null;
  /** The memory limit of the update log. */
  readonly logBytes: number;
}

/**
 * A token bucket that limits how many bytes this peer publishes. It refills at the rate of the budget. While another
 * peer downloads a snapshot, it may refill more slowly. That peer will need every update since the snapshot, so the
 * update log must not overwrite those updates before the download ends.
 */
export class SendAllowance {
  readonly #clock: Clock;
  readonly #init: SendAllowanceInit;
  #bytes = 0;
  #bytesPerSecond = Number.POSITIVE_INFINITY;

  #updatedMs: number;
  #catchUp: { readonly sinceMs: number; lastMs: number } | null = null;

  constructor(clock: Clock, init: SendAllowanceInit) {
    this.#clock = clock;
    this.#init = init;
    this.#updatedMs = clock.nowMs();
  }

  /**
   * Returns how many of the `wanted` bytes may be published now.
   *
   * @param receivers The number of peers that get each update.
   * @param isAnyBehind Whether some peer is catching up.
   * @param copies How many copies of each update this peer uploads.
   */
  available(wanted: number, receivers: number, isAnyBehind: boolean, copies = receivers): number {
    const nowMs = this.#clock.nowMs();
    const bytesPerSecond = Math.min(this.#budgetRate(copies), this.#catchUpRate(receivers, isAnyBehind));
    const isUnlimited = bytesPerSecond === Number.POSITIVE_INFINITY;
    this.#bytes = isUnlimited
      ? wanted
      : Math.min(wanted, this.#bytes + (bytesPerSecond * (nowMs - this.#updatedMs)) / 1000);
    this.#updatedMs = nowMs;
    this.#bytesPerSecond = bytesPerSecond;
    return this.#bytes;
  }

  /** The time until bytes are available again, or null if they already are. */
  get refillMs(): number | null {
    const ms = this.#updatedMs - this.#clock.nowMs() + (1000 * (1 - this.#bytes)) / this.#bytesPerSecond;
    return ms > 0 ? Math.ceil(ms) : null;
  }

  spend(bytes: number): void {
    this.#bytes -= bytes;
  }

  #budgetRate(copies: number): number {
    const { budget } = this.#init;
    return budget === null || copies === 0 ? Number.POSITIVE_INFINITY : (BUDGET_SHARE * budget) / copies;
  }

  /**
   * Returns the publishing limit in bytes per second while a peer catches up. The limit falls as `1 / elapsed time`, so
   * that all peers together publish at most `logBytes` each time the elapsed time doubles.
   */
  #catchUpRate(receivers: number, isAnyBehind: boolean): number {
    const nowMs = this.#clock.nowMs();
    if (isAnyBehind) {
      this.#catchUp ??= { sinceMs: nowMs, lastMs: nowMs };
      this.#catchUp.lastMs = nowMs;
    } else if (this.#catchUp !== null && nowMs - this.#catchUp.lastMs > CATCH_UP_GRACE_MS) this.#catchUp = null;
    if (this.#catchUp === null) return Number.POSITIVE_INFINITY;
    return this.#init.logBytes / (receivers + 1) / (1 + (nowMs - this.#catchUp.sinceMs) / 1000);
  }
}
