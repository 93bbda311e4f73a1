import { crc32 } from 'node:zlib';
import { invalidContainer } from './format.ts';

/**
 * The initial buffer size of a read. The buffer grows only as data arrives, so a forged length cannot exhaust memory.
 */
const FIRST_CAPACITY = 2 ** 16;

/**
 * Reads exact numbers of bytes from a file or socket and tracks their CRC-32. Buffers at most one chunk ahead. Throws
 * MESSAGE_INVALID if the source is too short or too long.
 */
export class ByteStream {
  readonly #source: AsyncIterator<Uint8Array>;
  /** The unread part of the last chunk. */
  #held: Uint8Array = new Uint8Array(0);
  #crc = 0;
  #taken = 0;

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  /** The CRC-32 of all bytes read so far. */
  get crc(): number {
    return this.#crc;
  }

  /** The number of bytes read so far. */
  get taken(): number {
    return this.#taken;
  }

  /** Reads the next `length` bytes into a new buffer. */
  async take(length: number): Promise<Uint8Array> {
    let bytes = new Uint8Array(Math.min(length, FIRST_CAPACITY));
    for (let end = 0; end < length;) {
      if (!(await this.#fill())) throw invalidContainer('length', `is truncated after ${this.#taken + end} bytes`);
      const piece = this.#held.subarray(0, length - end);
      if (end + piece.length > bytes.length) {
        const larger = new Uint8Array(Math.min(length, 2 * (end + piece.length)));
        larger.set(bytes.subarray(0, end));
        bytes = larger;
      }
      bytes.set(piece, end);
      end += piece.length;
      this.#held = this.#held.subarray(piece.length);
    }
    this.#crc = crc32(bytes, this.#crc);
    this.#taken += length;
    return bytes;
  }

  async byte(): Promise<number> {
    return (await this.take(1))[0]!;
  }

  /** Reads a LEB128 length. Throws if it exceeds `largest`. */
  async length(field: string, largest: number): Promise<number> {
    let value = 0;
    for (let scale = 1; scale <= largest; scale *= 128) {
      const byte = await this.byte();
      value += (byte & 0x7f) * scale;
      if (value > largest) break;
      if (byte < 0x80) return value;
    }
    throw invalidContainer(field, `exceeds the limit of ${largest} bytes`);
  }

  /** Throws if the source has unread data. */
  async end(): Promise<void> {
    if (await this.#fill()) throw invalidContainer('length', `has unexpected data after ${this.#taken} bytes`);
  }

  /** Closes the source, even if it has unread data. */
  async close(): Promise<void> {
    await this.#source.return?.();
  }

  /** Waits for the next chunk if the buffer is empty. Returns false at the end of the source. */
  async #fill(): Promise<boolean> {
    while (this.#held.length === 0) {
      const next = await this.#source.next();
      if (next.done) return false;
      this.#held = next.value;
    }
    return true;
  }
}
