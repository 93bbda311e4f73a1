import { lengthPrefix, unfilledBytes } from './framing.ts';

/**
 * Queues outgoing messages as lists of pieces. Each byte is copied at most once, into the chunk that is written.
 * Passing the pieces on uncopied is no faster, because each one costs extra encryption and socket calls.
 */
export class OutgoingQueue {
  #pieces: Uint8Array[] = [];
  #next = 0;
  #bytes = 0;

  /** Number of queued bytes, including length prefixes. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Queues one message with its length prefix. */
  push(pieces: readonly Uint8Array[]): void {
    let length = 0;
    for (const piece of pieces) length += piece.byteLength;
    this.#append(lengthPrefix(length));
    for (const piece of pieces) if (piece.byteLength > 0) this.#append(piece);
  }

  /** Removes and returns the first `count` bytes, without copying if they lie inside one piece. */
  take(count: number): Uint8Array {
    this.#bytes -= count;
    const first = this.#pieces[this.#next]!;
    if (first.byteLength > count) {
      this.#pieces[this.#next] = first.subarray(count);
      return first.subarray(0, count);
    }
    const chunk = unfilledBytes(count);
    for (let filled = 0; filled < count;) filled += this.#move(chunk, filled);
    return chunk;
  }

  #append(piece: Uint8Array): void {
    this.#pieces.push(piece);
    this.#bytes += piece.byteLength;
  }

  /** Moves as much of the first piece as fits into `chunk` at offset `at`. Returns the number of bytes moved. */
  #move(chunk: Uint8Array, at: number): number {
    const piece = this.#pieces[this.#next]!;
    const room = chunk.byteLength - at;
    if (piece.byteLength > room) {
      chunk.set(piece.subarray(0, room), at);
      this.#pieces[this.#next] = piece.subarray(room);
      return room;
    }
    chunk.set(piece, at);
    // Use an index instead of `shift`, which takes linear time on long arrays.
    if (++this.#next === this.#pieces.length) {
      this.#pieces = [];
      this.#next = 0;
    }
    return piece.byteLength;
  }
}
