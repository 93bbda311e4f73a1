import { crc32 } from 'node:zlib';
import { invalidContainer } from './format.ts';

/** Memory for a piece before its first bytes have come: whoever announces gigabytes has to send them. */
const FIRST_CAPACITY = 2 ** 16;

/**
 * Takes bytes from a file or socket, as many at a time as are wanted, and keeps their CRC-32. Beside what was asked for it
 * holds what the source gave last. Throws MESSAGE_INVALID where the source ends too early or too late.
 */
export class ByteStream {
  readonly #source: AsyncIterator<Uint8Array>;
  /** Given by the source and not yet taken. */
  #held: Uint8Array = new Uint8Array(0);
  #crc = 0;
  #taken = 0;

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  /** CRC-32 of all that was taken. */
  get crc(): number {
    return this.#crc;
  }

  /** Bytes taken. */
  get taken(): number {
    return this.#taken;
  }

  /** The next `length` bytes, in a buffer of their own. */
  async take(length: number): Promise<Uint8Array> {
    let bytes = new Uint8Array(Math.min(length, FIRST_CAPACITY));
    for (let end = 0; end < length; ) {
      if (!(await this.#fill())) throw invalidContainer('length', `ends after ${this.#taken + end} bytes`);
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

  /** A length of at most `largest`, in LEB128. */
  async length(field: string, largest: number): Promise<number> {
    let value = 0;
    for (let scale = 1; scale <= largest; scale *= 128) {
      const byte = await this.byte();
      value += (byte & 0x7f) * scale;
      if (value > largest) break;
      if (byte < 0x80) return value;
    }
    throw invalidContainer(field, `is longer than the ${largest} bytes that it may have`);
  }

  /** Throws where the source has more. */
  async end(): Promise<void> {
    if (await this.#fill()) throw invalidContainer('length', `goes on after ${this.#taken} bytes`);
  }

  /** Lets the source go, read to its end or not. */
  async close(): Promise<void> {
    await this.#source.return?.();
  }

  /** Whether anything is held, after waiting for it where need be. */
  async #fill(): Promise<boolean> {
    while (this.#held.length === 0) {
      const next = await this.#source.next();
      if (next.done) return false;
      this.#held = next.value;
    }
    return true;
  }
}
