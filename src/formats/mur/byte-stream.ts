import { crc32 } from 'node:zlib';
import { CHECKSUM_BYTES, invalidContainer, truncated } from './format.ts';

/**
 * The initial buffer size of a read, and the factor by which it grows. It grows only as data arrives, so a forged
 * length cannot exhaust memory.
 */
const FIRST_CAPACITY = 2 ** 16;
const GROWTH = 8;

/**
 * Reads exact numbers of bytes from a file or socket that ends in their CRC-32. Buffers at most one chunk ahead. Throws
 * MESSAGE_INVALID if the source is too short or too long.
 */
export class ByteStream {
  readonly #source: AsyncIterator<Uint8Array>;
  readonly #firstCapacity: number;
  /** The unread part of the last chunk. */
  #held: Uint8Array = new Uint8Array(0);
  /** The last bytes that have arrived, which may be the checksum, and the CRC-32 of all bytes before them. */
  #tail = Buffer.alloc(0);
  #crc = 0;
  #taken = 0;

  /** @param knownBytes How many bytes the source is known to have. A read of up to that many needs no growing. */
  constructor(source: AsyncIterable<Uint8Array>, knownBytes = 0) {
    this.#firstCapacity = Math.max(FIRST_CAPACITY, knownBytes);
    this.#source = source[Symbol.asyncIterator]();
  }

  /** The number of bytes read so far. */
  get taken(): number {
    return this.#taken;
  }

  /** Reads the next `length` bytes into a new buffer. */
  async take(length: number): Promise<Uint8Array> {
    let bytes = new Uint8Array(Math.min(length, this.#firstCapacity));
    for (let end = 0; end < length;) {
      if (!(await this.#fill())) throw truncated(this.#taken + end);
      const piece = this.#held.subarray(0, length - end);
      if (end + piece.length > bytes.length) {
        const larger = new Uint8Array(Math.min(length, GROWTH * (end + piece.length)));
        larger.set(bytes.subarray(0, end));
        bytes = larger;
      }
      bytes.set(piece, end);
      end += piece.length;
      this.#held = this.#held.subarray(piece.length);
    }
    this.#taken += length;
    return bytes;
  }

  async byte(): Promise<number> {
    return (await this.take(1))[0]!;
  }

  /** Reads the checksum. Throws if it is wrong, or if more data follows. */
  async end(): Promise<void> {
    await this.take(CHECKSUM_BYTES);
    if (await this.#fill()) throw invalidContainer('length', `has unexpected data after ${this.#taken} bytes`);
    if (!this.#endsInChecksum()) throw invalidContainer('checksum', 'does not match the contents');
  }

  /** Discards the rest of the source, and returns whether its checksum is correct. Gives up after `limit` bytes. */
  async isIntact(limit: number): Promise<boolean> {
    for (let left = limit; await this.#fill(); this.#held = new Uint8Array(0)) {
      left -= this.#held.length;
      if (left < 0) return false;
    }
    return this.#endsInChecksum();
  }

  /** Closes the source, even if it has unread data. */
  async close(): Promise<void> {
    await this.#source.return?.();
  }

  #endsInChecksum(): boolean {
    return this.#tail.length === CHECKSUM_BYTES && this.#tail.readUInt32BE() === this.#crc;
  }

  /** Waits for the next chunk if the buffer is empty. Returns false at the end of the source. */
  async #fill(): Promise<boolean> {
    while (this.#held.length === 0) {
      const next = await this.#source.next();
      if (next.done) return false;
      this.#held = next.value;
      this.#hash(next.value);
    }
    return true;
  }

  #hash(chunk: Uint8Array): void {
    const isLong = chunk.length >= CHECKSUM_BYTES;
    if (isLong && this.#tail.length > 0) this.#crc = crc32(this.#tail, this.#crc);
    const bytes = isLong ? chunk : Buffer.concat([this.#tail, chunk]);
    if (bytes.length > CHECKSUM_BYTES) this.#crc = crc32(bytes.subarray(0, -CHECKSUM_BYTES), this.#crc);
    this.#tail = Buffer.from(bytes.subarray(-CHECKSUM_BYTES));
  }
}
