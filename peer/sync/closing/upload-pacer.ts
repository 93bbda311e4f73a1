import { MAX_PARTITIONS, type SwarmConfig } from '../../../src/config/swarm-config.ts';
import type { Clock } from '../../../src/system/clock.ts';
import type { UpdatePart } from '../../accumulator/update-frames.ts';

/** An update should cross the link in about this time, because status messages queue behind it. */
const UPDATE_MS = 1_000;
const FIRST_BYTES = 2 ** 12;
/** Smaller updates would be mostly headers and acknowledgments. */
const MIN_BYTES = 2 ** 11;
/** An update is sent at once and charged afterward, so it may hold only this much of a budget, unless it is this small. */
const BURST_MS = 500;
const MIN_BUDGETED_BYTES = 2 ** 8;

/** One of `partitions` equal ranges of the model. */
export type Piece = Pick<UpdatePart, 'partition' | 'partitions'>;

/**
 * Cuts the last uploads of a run into updates that fit the link. Their size follows the mean rate at which they have been
 * acknowledged so far, and at most doubles from one to the next. The link estimate would not do, because a short run
 * ends while it may still be far too high. Nor would the latest acknowledgments, which queue behind the receiver's own upload.
 */
export class UploadPacer {
  /** The size that an update should not exceed. */
  maxBytes = FIRST_BYTES;
  readonly #clock: Clock;
  readonly #partitions: number;
  readonly #maxPieces: number;
  #startMs: number | null = null;
  /** The bytes of the latest piece, which may still be in flight, and of all pieces before it. */
  #lastBytes = 0;
  #earlierBytes = 0;

  constructor(clock: Clock, { exchange, maxUpdateNorm }: SwarmConfig) {
    this.#clock = clock;
    this.#partitions = exchange.partitions;
    // The norm limit of untrusted peers applies to whole partitions.
    this.#maxPieces = maxUpdateNorm === null ? MAX_PARTITIONS / exchange.partitions : 1;
  }

  /**
   * Returns the next piece of a partition, and the fraction of the partition that it covers. Call it once at most
   * one update is unacknowledged.
   *
   * @param done The fraction that earlier pieces have covered.
   * @param bytes The size of an update of the whole partition.
   * @param budget The bytes of updates per second that the user allows.
   */
  next(
    partition: number,
    done: number,
    bytes: number,
    budget = Number.POSITIVE_INFINITY,
  ): { piece: Piece; share: number } {
    this.#adapt();
    const maxBytes = Math.min(this.maxBytes, Math.max(MIN_BUDGETED_BYTES, (budget * BURST_MS) / 1000));
    let pieces = 1;
    while (2 * pieces <= this.#maxPieces && (bytes / pieces > maxBytes || !Number.isInteger(done * pieces)))
      pieces *= 2;
    const piece = { partition: (partition + done) * pieces, partitions: this.#partitions * pieces };
    return { piece, share: 1 / pieces };
  }

  /** Records the size of the piece that has just been published. */
  sent(bytes: number): void {
    this.#startMs ??= this.#clock.nowMs();
    this.#earlierBytes += this.#lastBytes;
    this.#lastBytes = bytes;
  }

  #adapt(): void {
    if (this.#earlierBytes === 0) return;
    const bytesPerMs = this.#earlierBytes / Math.max(1, this.#clock.nowMs() - this.#startMs!);
    this.maxBytes = Math.max(MIN_BYTES, Math.min(2 * this.maxBytes, bytesPerMs * UPDATE_MS));
  }
}
