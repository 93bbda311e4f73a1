import { STATUS_MAX_INTERVAL_MS } from '../../protocols/status/constants.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { linkedAbort } from '../../src/support/linked-abort.ts';
import { abortWhen, type Notifier } from '../../src/support/notifier.ts';

/** A peer is suspected to have failed after this many maximum status intervals without a message. */
const SILENT_INTERVALS = 3;
/** The failure detection timeout in a small swarm. */
export const SILENT_AFTER_MS = SILENT_INTERVALS * STATUS_MAX_INTERVAL_MS;

/** Time allowed for a status message to propagate. A peer is overdue after the maximum interval plus this much. */
const PROPAGATION_MS = 2_000;
/**
 * A peer is not overdue until it has been silent for this multiple of its longest recent pause. On an overloaded
 * machine every peer is late, and dialing them all would add to the load.
 */
const QUIET_PAUSES = 1.5;

/**
 * Rounds stop waiting for a peer that has sent nothing for this long, or for three times its longest recent pause if
 * that is longer. A training peer sends a message every round, so this bounds the delay that a frozen peer causes. A
 * false positive, such as a long evaluation, only means that the peer is not waited for.
 */
export const STALLED_AFTER_MS = 5_000;
const PAUSES = 3;
/** Decay factor applied to a peer's longest recent pause with each of its messages. */
const PAUSE_DECAY = 0.9;

/**
 * A gap longer than this between two failure checks means that this process was suspended or overloaded. Messages may
 * be waiting unread, so the excess time does not count as silence from other peers.
 */
export const MAX_CHECK_GAP_MS = 2_000;

/**
 * Timeout-based failure detection for one peer: tracks when its last message arrived and classifies its silence. Times
 * are whole milliseconds.
 */
export class FailureDetector {
  #lastMs: number;
  /** The longest recent gap between two messages. */
  #pauseMs = 0;
  /** The local time at which the last connection closed, or null if it never has. */
  #disconnectedMs: number | null = null;

  /** The smallest observed receive time minus send time (clock offset plus latency). Null until the first sample. */
  clockLeadMs: number | null = null;

  constructor(nowMs: number) {
    this.#lastMs = nowMs;
  }

  get lastMs(): number {
    return this.#lastMs;
  }

  /** Records a message from the peer. */
  recordMessage(nowMs: number): void {
    this.#pauseMs = Math.max(nowMs - this.#lastMs, Math.floor(PAUSE_DECAY * this.#pauseMs));
    this.#lastMs = nowMs;
  }

  /** Updates `clockLeadMs` from a message sent at `sentAtMs` (remote clock) and received at `nowMs` (local clock). */
  recordClockSample(nowMs: number, sentAtMs: number): void {
    const leadMs = Math.round(nowMs - sentAtMs);
    if (this.clockLeadMs === null || leadMs < this.clockLeadMs) this.clockLeadMs = leadMs;
  }

  recordDisconnect(nowMs: number): void {
    this.#disconnectedMs = nowMs;
  }

  /**
   * Returns whether a message was sent after the last connection closed. An earlier one may arrive later by way of
   * another peer, and does not show that its sender is alive.
   */
  isSentAfterDisconnect(sentAtMs: number): boolean {
    return this.#disconnectedMs === null || sentAtMs + (this.clockLeadMs ?? 0) >= this.#disconnectedMs;
  }

  /** Restarts the timeout without recording the gap as a pause. */
  renew(nowMs: number): void {
    this.#lastMs = nowMs;
  }

  /** Extends the timeout by a period in which this process was not running. */
  extend(sleptMs: number, nowMs: number): void {
    this.#lastMs = Math.min(nowMs, this.#lastMs + sleptMs);
  }

  /** Returns whether the peer was active recently enough that a round should wait for it. */
  isActive(nowMs: number): boolean {
    return nowMs - this.#lastMs < Math.min(SILENT_AFTER_MS, Math.max(STALLED_AFTER_MS, PAUSES * this.#pauseMs));
  }

  /**
   * Returns whether the peer's next status message is overdue.
   *
   * @param intervalMs the maximum interval between status messages
   */
  isOverdue(nowMs: number, intervalMs: number): boolean {
    return nowMs - this.#lastMs > Math.max(intervalMs + PROPAGATION_MS, QUIET_PAUSES * this.#pauseMs);
  }

  /** Returns whether the peer has been silent long enough to be considered failed. */
  isSilent(nowMs: number, intervalMs: number): boolean {
    return nowMs - this.#lastMs > SILENT_INTERVALS * intervalMs;
  }
}

/**
 * Returns a controller that aborts when `signal` does, or when `source` is no longer live. A frozen peer's connection
 * can stay open for minutes, so use this to cancel a request and try another peer. The caller must abort the controller
 * when done.
 */
export function whileLive(
  members: { readonly changes: Notifier; isLive(name: PeerName): boolean },
  source: PeerName,
  signal: AbortSignal,
): AbortController {
  const end = linkedAbort(signal);
  void abortWhen(() => !members.isLive(source), members.changes, end);
  return end;
}
