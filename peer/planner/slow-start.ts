/** The most bytes in flight at first. As in TCP, each delivered byte adds one. */
const FIRST_WINDOW_BYTES = 2_048;
/** The window is never smaller than what the link is known to carry in this time. */
const SAFE_QUEUE_MS = 400;
/** A round is at most this many times as large as the largest timely one. */
const MAX_GROWTH = 4;
/** A late round refutes the guess if it is this many times as large as every timely one. */
const REFUTING_GROWTH = 1.5;

/** The congestion window of a link whose bandwidth has not been measured yet. */
export class SlowStart {
  /** The highest bandwidth that a delivery has shown, in bytes per ms. */
  provenBandwidth = 0;
  /** The highest throughput over a whole round trip. A token bucket inflates it less than `provenBandwidth`. */
  #throughput = 0;
  #windowBytes = FIRST_WINDOW_BYTES;
  #largestBytes: number;

  /** @param firstBytes The size of the first rounds, which says nothing about the bandwidth. */
  constructor(firstBytes: number) {
    this.#largestBytes = firstBytes;
  }

  /** Returns the most bytes that the next round may have. */
  room(inFlightBytes: number): number {
    const maxBytes = MAX_GROWTH * this.#largestBytes;
    const room = Math.min(maxBytes, Math.max(this.#windowBytes, maxBytes) - inFlightBytes);
    return Math.max(room, SAFE_QUEUE_MS * this.#throughput - inFlightBytes);
  }

  /** Whether a late round of this size shows that the guess is too high. */
  isRefutedBy(bytes: number): boolean {
    return bytes > REFUTING_GROWTH * this.#largestBytes;
  }

  /** Records any delivery, with its bytes per ms of the whole round trip. */
  delivered(bytes: number, throughput: number): void {
    this.#windowBytes += bytes;
    this.#throughput = Math.max(this.#throughput, throughput);
    this.provenBandwidth = Math.max(this.provenBandwidth, throughput);
  }

  /** Records a round that has arrived as soon as the guess predicted. */
  timely(bytes: number, bandwidth: number): void {
    this.#largestBytes = Math.max(this.#largestBytes, bytes);
    this.provenBandwidth = Math.max(this.provenBandwidth, bandwidth);
  }
}
