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
    const ones = partOf(this.#range, probability);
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
      this.#push(Math.floor(this.#low / MIN_RANGE));
      this.#low = (this.#low % MIN_RANGE) * 256;
      this.#range *= 256;
    }
  }

  #carry(): void {
    this.#low %= WORD;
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
  /** `#word` holds the four bytes before `#next`. `#offset` is its distance from the lower end of the interval. */
  #word: number;
  #offset: number;
  #range = WORD - 1;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#word = [0, 1, 2, 3].reduce((word, i) => word * 256 + (bytes[i] ?? 0), 0);
    this.#offset = this.#word;
    if (this.#offset >= this.#range) throw invalidCode('starts with an invalid range coder state');
  }

  code(_bit: number, probability: number): number {
    const ones = partOf(this.#range, probability);
    const bit = this.#offset < ones ? 1 : 0;
    if (bit === 1) {
      this.#range = ones;
    } else {
      this.#offset -= ones;
      this.#range -= ones;
    }
    if (this.#range < MIN_RANGE) this.#refill();
    return bit;
  }

  codePlain(_value: number, bits: number): number {
    const part = this.#range >>> bits;
    const value = Math.min((1 << bits) - 1, Math.floor(this.#offset / part));
    this.#offset -= value * part;
    this.#range = value + 1 === 1 << bits ? this.#range - value * part : part;
    if (this.#range < MIN_RANGE) this.#refill();
    return value;
  }

  /** Throws MESSAGE_INVALID unless the input is exactly what the encoder would write for the decoded bits. */
  finish(): void {
    if (this.#bytes.length > this.#next) throw invalidCode('has trailing bytes');
    if (this.#bytes.at(-1) === 0) throw invalidCode('has a trailing zero byte');
    if (shortestInInterval(this.#word - this.#offset, this.#range) !== this.#word) {
      throw invalidCode('has a non-canonical ending');
    }
  }

  #refill(): void {
    while (this.#range < MIN_RANGE) {
      const byte = this.#next < this.#bytes.length ? this.#bytes[this.#next]! : 0;
      this.#next++;
      this.#word = (this.#word % MIN_RANGE) * 256 + byte;
      this.#offset = this.#offset * 256 + byte;
      this.#range *= 256;
    }
  }
}

/** Returns the width of the subinterval for a 1 bit. Since `range` is at least 2^24, neither subinterval is empty. */
function partOf(range: number, probability: number): number {
  // The product has at most 48 bits, so it is exact.
  return Math.floor((range * probability) / PROBABILITY_SCALE);
}

/** Returns the number in [low, low + range) with the most trailing zero bytes, or the lowest such number. */
function shortestInInterval(low: number, range: number): number {
  for (let grain = WORD; ; grain /= 256) {
    const word = Math.ceil(low / grain) * grain;
    if (word < low + range) return word;
  }
}
