import { invalidCode } from './bits.ts';

/** Probabilities are fixed-point integers from 1 to `PROBABILITY_SCALE - 1`. */
export const PROBABILITY_BITS = 16;
export const PROBABILITY_SCALE = 2 ** PROBABILITY_BITS;

/** The range is renormalized by one byte when it falls below this value, which keeps rounding errors small. */
const MIN_RANGE = 2 ** 24;
const WORD = 2 ** 32;

/**
 * An arithmetic encoder or decoder. Both have the same interface, so one function and one probability model can do both
 * the encoding and the decoding.
 */
export interface BitCoder {
  /**
   * Codes a bit that is 1 with probability `probability / PROBABILITY_SCALE`. An encoder writes `bit` and returns it. A
   * decoder ignores `bit` and returns the bit that it reads.
   */
  code(bit: number, probability: number): number;
  /** Codes a uniformly distributed value of up to 8 bits. */
  codePlain(value: number, bits: number): number;
}

/**
 * A binary range encoder (Martin, 1979), which spends `-log2 p` bits on a bit of probability p. Each bit narrows an
 * interval, and the interval's leading bytes are written as it shrinks. It uses only integer arithmetic, so the output
 * is the same on every machine.
 */
export class RangeEncoder implements BitCoder {
  #bytes = new Uint8Array(256);
  #length = 0;
  /** The interval is [`#low`, `#low + #range`), within the 32-bit word that follows the bytes already written. */
  #low = 0;
  #range = WORD - 1;

  code(bit: number, probability: number): number {
    const ones = partOf(this.#range, probability) >>> 0;
    if (bit === 1) {
      this.#range = ones;
    } else {
      this.#low += ones;
      this.#range -= ones;
      if (this.#low >= WORD) this.#carry();
    }
    if (this.#range < MIN_RANGE) this.#renormalize();
    return bit;
  }

  codePlain(value: number, bits: number): number {
    const part = this.#range >>> bits;
    this.#low += value * part;
    if (this.#low >= WORD) this.#carry();
    this.#range = value + 1 === 1 << bits ? this.#range - value * part : part;
    if (this.#range < MIN_RANGE) this.#renormalize();
    return value;
  }

  /** Returns a copy of the shortest byte string that identifies the interval. The decoder pads it with zeros. */
  finish(): Uint8Array {
    let word = shortestInInterval(this.#low, this.#range);
    if (word >= WORD) {
      this.#carry();
      word -= WORD;
    }
    for (; word > 0; word = (word % MIN_RANGE) * 256) this.#push(Math.floor(word / MIN_RANGE));
    while (this.#length > 0 && this.#bytes[this.#length - 1] === 0) this.#length--;
    return this.#bytes.slice(0, this.#length);
  }

  /** Writes the leading bytes of the interval and rescales it. */
  #renormalize(): void {
    while (this.#range < MIN_RANGE) {
      this.#push(this.#low >>> 24);
      this.#low = (this.#low << 8) >>> 0;
      this.#range *= 256;
    }
  }

  #carry(): void {
    this.#low >>>= 0;
    // The interval stays inside the initial one, so the carry never runs past the first byte.
    for (let i = this.#length - 1; ++this.#bytes[i]! > 255; i--);
  }

  #push(byte: number): void {
    if (this.#length === this.#bytes.length) {
      const longer = new Uint8Array(2 * this.#length);
      longer.set(this.#bytes);
      this.#bytes = longer;
    }
    this.#bytes[this.#length++] = byte;
  }
}

/** Reads the output of a `RangeEncoder`. Malformed input decodes to arbitrary bits, so always call `finish`. */
export class RangeDecoder implements BitCoder {
  readonly #bytes: Uint8Array;
  #next = 4;
  /**
   * `#offset` is the distance of the four bytes before `#next` from the lower end of the interval. It and the range are
   * unsigned, but are stored as signed 32-bit integers, which V8 does not box.
   */
  #offset = 0;
  #range = -1;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#offset = this.#word() | 0;
    if (this.#offset === this.#range) throw invalidCode('starts with an invalid range coder state');
  }

  code(_bit: number, probability: number): number {
    const ones = partOf(this.#range, probability);
    const bit = +(this.#offset >>> 0 < ones >>> 0);
    // A mask is faster than a branch, because most bits cannot be predicted.
    const ifZero = bit - 1;
    this.#offset = (this.#offset - (ones & ifZero)) | 0;
    this.#range = (ones + ((this.#range - ones - ones) & ifZero)) | 0;
    if (this.#range >>> 0 < MIN_RANGE) this.#refill();
    return bit;
  }

  codePlain(_value: number, bits: number): number {
    const part = this.#range >>> bits;
    const value = Math.min((1 << bits) - 1, Math.floor((this.#offset >>> 0) / part));
    this.#offset = (this.#offset - value * part) | 0;
    this.#range = (value + 1 === 1 << bits ? this.#range - value * part : part) | 0;
    this.#refill();
    return value;
  }

  /** Throws MESSAGE_INVALID unless the input is exactly what the encoder would write for the decoded bits. */
  finish(): void {
    if (this.#bytes.length > this.#next) throw invalidCode('has trailing bytes');
    if (this.#bytes.at(-1) === 0) throw invalidCode('has a trailing zero byte');
    const word = this.#word();
    if (shortestInInterval(word - (this.#offset >>> 0), this.#range >>> 0) !== word) {
      throw invalidCode('has a non-canonical ending');
    }
  }

  /** Returns the four bytes before `#next`. */
  #word(): number {
    return [4, 3, 2, 1].reduce((word, back) => word * 256 + (this.#bytes[this.#next - back] ?? 0), 0);
  }

  #refill(): void {
    while (this.#range >>> 0 < MIN_RANGE) {
      const byte = this.#next < this.#bytes.length ? this.#bytes[this.#next]! : 0;
      this.#next++;
      this.#offset = (this.#offset << 8) | byte;
      this.#range <<= 8;
    }
  }
}

/**
 * Returns the width of the subinterval for a 1 bit, `floor(range * probability / PROBABILITY_SCALE)`, as a signed 32-bit
 * integer. Since `range` is at least 2^24, neither subinterval is empty.
 */
function partOf(range: number, probability: number): number {
  const ofLowHalf = Math.imul(range & (PROBABILITY_SCALE - 1), probability) >>> PROBABILITY_BITS;
  return (Math.imul(range >>> PROBABILITY_BITS, probability) + ofLowHalf) | 0;
}

/** Returns the number in [low, low + range) with the most trailing zero bytes, or the lowest such number. */
function shortestInInterval(low: number, range: number): number {
  for (let grain = WORD; ; grain /= 256) {
    const word = Math.ceil(low / grain) * grain;
    if (word < low + range) return word;
  }
}
