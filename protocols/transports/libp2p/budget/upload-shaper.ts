import type { Clock } from '../../../../src/system/clock.ts';
import { AVERAGING_MS, BURST_PIECES, MIN_PACED_BYTES_PER_SECOND, MIN_PIECE_BYTES, PIECE_MS } from './constants.ts';

/**
 * The classes of paced traffic, which get equal shares while they wait:
 * - `updates`: own and forwarded updates. Only they may spend savings, so that pacing does not make a round stale.
 * - `transfers`: snapshots, tensors and run files.
 * - `circuits`: relayed connections. They flow evenly, so that their senders measure a rate that can be kept up.
 */
export type TrafficClass = 'updates' | 'transfers' | 'circuits';

/** Lets a waiting stream send up to this many bytes. */
export type Turn = (bytes: number) => void;

export interface UploadShaperInit {
  /** The limit on the average upload rate, in bytes per second. */
  readonly budget: number;
  /** Returns the bytes that the node has sent so far, paced or not. */
  readonly bytesSent: () => number;
}

/**
 * A token bucket for all that a node uploads, with a round-robin queue for the streams that wait for it. Control traffic
 * and framing are never delayed. They are charged afterward, and slow down the paced streams.
 */
export class UploadShaper {
  /** The bytes that have had to wait for a turn, rounded up to whole pieces. */
  readonly pacedBytes: Record<TrafficClass, number> = { updates: 0, transfers: 0, circuits: 0 };
  readonly #clock: Clock;
  readonly #bytesSent: () => number;
  readonly #bytesPerMs: number;
  readonly #pieceBytes: number;
  readonly #waiting: Record<TrafficClass, Set<Turn>> = {
    updates: new Set(),
    transfers: new Set(),
    circuits: new Set(),
  };
  /** The least recently served class comes first. */
  #order: readonly TrafficClass[] = ['updates', 'transfers', 'circuits'];
  /** Bytes that any stream may send now. */
  #tokens: number;
  /** Tokens that have overflowed the bucket. */
  #savings = 0;
  /** Bytes of unpaced traffic that have not been paid for. */
  #debt = 0;
  /** The part of `bytesSent` that has been paid for or added to the debt. */
  #charged = 0;
  #refilledMs: number;
  #cancelTimer: (() => void) | null = null;

  constructor(clock: Clock, { budget, bytesSent }: UploadShaperInit) {
    this.#clock = clock;
    this.#bytesSent = bytesSent;
    this.#bytesPerMs = budget / 1000;
    this.#pieceBytes = Math.max(MIN_PIECE_BYTES, Math.floor(PIECE_MS * this.#bytesPerMs));
    this.#tokens = this.#pieceBytes;
    this.#refilledMs = clock.nowMs();
  }

  /** Returns how many bytes a stream may send without waiting for a turn. */
  available(trafficClass: TrafficClass): number {
    if (this.#nextClass() !== null) return 0;
    this.#refill();
    return Math.max(0, Math.floor(this.#tokens + (trafficClass === 'updates' ? this.#savings : 0)));
  }

  /** Pays for bytes that `available` or a turn has allowed. */
  spend(trafficClass: TrafficClass, bytes: number): void {
    const saved = trafficClass === 'updates' ? Math.min(this.#savings, bytes) : 0;
    this.#savings -= saved;
    this.#tokens -= bytes - saved;
    this.#charged += bytes;
  }

  /** Queues a stream for one turn, unless it is already waiting. */
  wait(trafficClass: TrafficClass, turn: Turn): void {
    // With savings, updates would add their rate to that of the other classes instead of sharing the budget.
    if (trafficClass !== 'updates') this.#savings = 0;
    this.#waiting[trafficClass].add(turn);
    this.#schedule();
  }

  /** Removes a stream from the queue. */
  cancel(trafficClass: TrafficClass, turn: Turn): void {
    this.#waiting[trafficClass].delete(turn);
    if (this.#nextClass() !== null) return;
    this.#cancelTimer?.();
    this.#cancelTimer = null;
  }

  /** Returns the class whose turn is next, or null if no stream waits. */
  #nextClass(): TrafficClass | null {
    return this.#order.find((each) => this.#waiting[each].size > 0) ?? null;
  }

  #schedule(): void {
    if (this.#cancelTimer !== null || this.#nextClass() === null) return;
    const delayMs = Math.max(1, (this.#pieceBytes - this.#tokens) / this.#bytesPerMs);
    this.#cancelTimer = this.#clock.after(delayMs, () => {
      this.#serve();
      this.#cancelTimer = null;
      this.#schedule();
    });
  }

  #serve(): void {
    this.#refill();
    for (let next = this.#nextClass(); next !== null && this.#tokens >= this.#pieceBytes; next = this.#nextClass()) {
      const [turn] = this.#waiting[next];
      this.#waiting[next].delete(turn!);
      this.#order = [...this.#order.filter((each) => each !== next), next];
      this.pacedBytes[next] += this.#pieceBytes;
      turn!(this.#pieceBytes);
    }
  }

  /** Adds the tokens for the time since the last call, less the unpaced traffic of that time. */
  #refill(): void {
    const nowMs = this.#clock.nowMs();
    const elapsedMs = nowMs - this.#refilledMs;
    this.#refilledMs = nowMs;
    // Paced bytes are paid for before they reach the socket.
    const unpaced = Math.max(0, this.#bytesSent() - this.#charged);
    this.#charged += unpaced;
    const owed = this.#debt + unpaced;
    const repaid = Math.min(owed, elapsedMs * Math.max(0, this.#bytesPerMs - MIN_PACED_BYTES_PER_SECOND / 1000));
    const tokens = this.#tokens + elapsedMs * this.#bytesPerMs - repaid;
    const mostBytes = AVERAGING_MS * this.#bytesPerMs;
    this.#debt = Math.min(mostBytes, owed - repaid);
    this.#tokens = Math.min(tokens, BURST_PIECES * this.#pieceBytes);
    this.#savings = Math.min(mostBytes, this.#savings + tokens - this.#tokens);
  }
}
