import type { PartialByte } from '../kernels/dead-zone.ts';
import { invalidMessage, type MurmurError } from '../support/errors.ts';

/** Creates the error that an entropy decoder throws for malformed input. */
export function invalidCode(problem: string): MurmurError {
  return invalidMessage('code', 'payload', problem);
}

/**
 * The maximum number of bits per read or write. With up to 7 buffered bits, the total fits in 31 bits, which V8 stores
 * as a small integer.
 */
export const MAX_BITS_PER_CALL = 24;

/** Writes bits to a growable buffer, most significant bit first. */
export class BitWriter {
  #bytes: Uint8Array;
  #length = 0;
  /** The lowest `#heldBits` bits (0 to 7) of `#held` are not yet in the buffer. */
  #held = 0;
  #heldBits = 0;

  /** @param capacity the initial buffer size in bytes */
  constructor(capacity: number) {
    this.#bytes = new Uint8Array(Math.max(capacity, 8));
  }

  /** Writes `value` in `bits` bits (0 to 24). The value must fit. */
  write(value: number, bits: number): void {
    let held = (this.#held << bits) | value;
    let heldBits = this.#heldBits + bits;
    if (this.#length + 4 > this.#bytes.length) this.#grow();
    while (heldBits >= 8) {
      heldBits -= 8;
      this.#bytes[this.#length++] = held >>> heldBits;
    }
    held &= (1 << heldBits) - 1;
    this.#held = held;
    this.#heldBits = heldBits;
  }

  /** Writes `count` zeros and a one. */
  writeUnary(count: number): void {
    let zeros = count;
    for (; zeros >= MAX_BITS_PER_CALL; zeros -= MAX_BITS_PER_CALL) this.write(0, MAX_BITS_PER_CALL);
    this.write(1, zeros + 1);
  }

  /** Writes the lowest `bits` (0 to 48) bits of `value`. */
  writeLong(value: number, bits: number): void {
    if (bits > MAX_BITS_PER_CALL) this.write(Math.floor(value / 2 ** MAX_BITS_PER_CALL), bits - MAX_BITS_PER_CALL);
    this.write(value & ((1 << MAX_BITS_PER_CALL) - 1), Math.min(bits, MAX_BITS_PER_CALL));
  }

  /** Lets a faster routine continue the code. It gets the incomplete byte, writes complete ones, and returns the next. */
  delegate(continueFrom: (partial: PartialByte, write: (bytes: Uint8Array) => void) => PartialByte): void {
    const { bits, held } = continueFrom({ bits: this.#heldBits, held: this.#held }, (bytes) => {
      while (this.#length + bytes.length > this.#bytes.length) this.#grow();
      this.#bytes.set(bytes, this.#length);
      this.#length += bytes.length;
    });
    this.#heldBits = bits;
    this.#held = held;
  }

  /** Pads the last byte with zeros and returns a copy of the bytes written. */
  finish(): Uint8Array {
    if (this.#heldBits > 0) this.write(0, 8 - this.#heldBits);
    return this.#bytes.slice(0, this.#length);
  }

  #grow(): void {
    const bytes = new Uint8Array(2 * this.#bytes.length);
    bytes.set(this.#bytes);
    this.#bytes = bytes;
  }
}

/** Reads the output of a `BitWriter`. Reading past the end throws MESSAGE_INVALID. */
export class BitReader {
  readonly #bytes: Uint8Array;
  #next = 0;
  /** The highest `#heldBits` bits (0 to 32) of `#held` are read next. Its other bits are zero. */
  #held = 0;
  #heldBits = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** The number of unread bits, including padding. */
  get remaining(): number {
    return this.#heldBits + 8 * (this.#bytes.length - this.#next);
  }

  /** Reads `bits` (0 to 24) bits. */
  read(bits: number): number {
    if (this.#heldBits < bits) this.#refill();
    if (this.#heldBits < bits) throw invalidCode('is truncated');
    if (bits === 0) return 0;
    const value = this.#held >>> (32 - bits);
    this.#held <<= bits;
    this.#heldBits -= bits;
    return value;
  }

  /** Returns the next `bits` (1 to 24) bits without reading them. Bits past the end are zero. */
  peek(bits: number): number {
    if (this.#heldBits < bits) this.#refill();
    return this.#held >>> (32 - bits);
  }

  /** Discards bits (1 to 24) that `peek` has returned. */
  skip(bits: number): void {
    if (this.#heldBits < bits) throw invalidCode('is truncated');
    this.#held <<= bits;
    this.#heldBits -= bits;
  }

  /** Reads zeros up to and including a one, and returns the number of zeros. Throws if there are more than `limit`. */
  readUnary(limit: number): number {
    let zeros = 0;
    while (this.#held === 0) {
      zeros += this.#heldBits;
      this.#heldBits = 0;
      this.#refill();
      if (this.#heldBits === 0) throw invalidCode('is truncated');
      if (zeros > limit) throw invalidCode('has a unary code that is too long');
    }
    const run = Math.clz32(this.#held);
    // Shift twice, because JavaScript treats a shift by 32 as a shift by 0.
    this.#held = (this.#held << run) << 1;
    this.#heldBits -= run + 1;
    zeros += run;
    if (zeros > limit) throw invalidCode('has a unary code that is too long');
    return zeros;
  }

  /** Reads `bits` (0 to 48) bits. */
  readLong(bits: number): number {
    if (bits <= MAX_BITS_PER_CALL) return this.read(bits);
    return this.read(bits - MAX_BITS_PER_CALL) * 2 ** MAX_BITS_PER_CALL + this.read(MAX_BITS_PER_CALL);
  }

  /** Throws if anything other than zero padding remains, so that each message has only one valid encoding. */
  finish(): void {
    if (this.remaining >= 8) throw invalidCode('has trailing bytes');
    if (this.#held !== 0) throw invalidCode('has nonzero padding');
  }

  #refill(): void {
    while (this.#heldBits <= 24 && this.#next < this.#bytes.length) {
      this.#held |= this.#bytes[this.#next++]! << (24 - this.#heldBits);
      this.#heldBits += 8;
    }
  }
}
