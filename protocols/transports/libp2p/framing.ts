import { leb128 } from '../../../src/support/bytes.ts';
import { messageTooLong } from '../../network.ts';

/** Five LEB128 bytes encode lengths up to 2^35 - 1, far above any message size limit. */
const MAX_PREFIX_BYTES = 5;

/** Growth factor of a message buffer, relative to the bytes received so far. Each resize copies those bytes. */
const GROWTH = 4;

/**
 * Allocates an uninitialized, unpooled buffer, which the caller must fill completely. Zeroing would double the cost.
 */
export function unfilledBytes(length: number): Uint8Array<ArrayBuffer> {
  return new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);
}

/** Encodes a message's length prefix as unsigned LEB128. */
export function lengthPrefix(length: number): Uint8Array {
  return Uint8Array.from(leb128(length));
}

/**
 * Splits a byte stream into length-prefixed messages. A message's buffer grows as its bytes arrive, so neither a large
 * declared length nor tiny chunks can use more than four times the memory actually received. `read` throws
 * MESSAGE_INVALID for an oversized length before it buffers any of the body.
 */
export class MessageDecoder {
  readonly #maxMessageBytes: number;
  /** Unconsumed input, starting at offset `#taken` in the chunk at index `#next`. */
  #chunks: Uint8Array[] = [];
  #next = 0;
  #taken = 0;
  #prefix = 0;
  #prefixBytes = 0;
  /** Length of the current message, or null until its prefix has been read. */
  #length: number | null = null;
  #body = new Uint8Array(0);
  #filled = 0;

  constructor(maxMessageBytes: number) {
    this.#maxMessageBytes = maxMessageBytes;
  }

  /** Whether part of an incomplete message is buffered. */
  get partial(): boolean {
    return this.#chunks.length > 0 || this.#prefixBytes > 0 || this.#length !== null;
  }

  push(chunk: Uint8Array): void {
    if (chunk.byteLength > 0) this.#chunks.push(chunk);
  }

  /** Returns the next complete message, or null. The message owns its buffer and can be transferred to a thread. */
  read(): Uint8Array | null {
    this.#length ??= this.#readLength();
    if (this.#length === null) return null;
    while (this.#filled < this.#length) {
      const part = this.#take(this.#length - this.#filled);
      if (part === null) return null;
      this.#append(part, this.#length);
    }
    const message = this.#body;
    this.#length = null;
    this.#body = new Uint8Array(0);
    this.#filled = 0;
    return message;
  }

  #readLength(): number | null {
    for (let byte = this.#take(1)?.[0]; byte !== undefined; byte = this.#take(1)?.[0]) {
      this.#prefix += (byte & 0x7f) * 128 ** this.#prefixBytes++;
      if (this.#prefix > this.#maxMessageBytes || (byte > 0x7f && this.#prefixBytes === MAX_PREFIX_BYTES)) {
        throw messageTooLong(this.#prefix, this.#maxMessageBytes);
      }
      if (byte > 0x7f) continue;
      const length = this.#prefix;
      this.#prefix = 0;
      this.#prefixBytes = 0;
      return length;
    }
    return null;
  }

  /** Appends to the current message. The buffer never exceeds `length`, so a complete message fills it exactly. */
  #append(part: Uint8Array, length: number): void {
    const filled = this.#filled + part.byteLength;
    if (filled > this.#body.byteLength) {
      const grown = unfilledBytes(Math.min(length, GROWTH * filled));
      grown.set(this.#body.subarray(0, this.#filled));
      this.#body = grown;
    }
    this.#body.set(part, this.#filled);
    this.#filled = filled;
  }

  /** Consumes up to `count` bytes and returns a view of them, or null if no input is left. */
  #take(count: number): Uint8Array | null {
    const first = this.#chunks[this.#next];
    if (first === undefined) return null;
    const part = first.subarray(this.#taken, this.#taken + count);
    this.#taken += part.byteLength;
    if (this.#taken === first.byteLength) {
      this.#taken = 0;
      // Use an index instead of `shift`, which takes linear time on long arrays.
      if (++this.#next === this.#chunks.length) {
        this.#chunks = [];
        this.#next = 0;
      }
    }
    return part;
  }
}
