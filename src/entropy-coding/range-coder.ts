import { invalidCode } from './invalid-code.ts';

/** Probabilities are integers out of this many: 1 to `CERTAIN - 1`. */
export const PROBABILITY_BITS = 16;
export const CERTAIN = 2 ** PROBABILITY_BITS;

/** Below this the range takes in another byte, so that a probability's grain stays small beside it. */
const LEAST_RANGE = 2 ** 24;
const WORD = 2 ** 32;

/**
 * One end of an arithmetic code. Encoder and decoder answer the same call, so that one walk over the data, with one
 * model that predicts them, serves both: what was written is read by the very steps that wrote it.
 */
export interface BitCoder {
  /**
   * Codes a bit of which `probability` / `CERTAIN` says how likely it is a one. An encoder writes `bit` and returns it; a
   * decoder returns the bit that it reads, whatever `bit` is.
   */
  code(bit: number, probability: number): number;
  /** Codes a `value` of up to 8 bits, any of which is as likely as the others. */
  codePlain(value: number, bits: number): number;
}

/**
 * Writes bits at their cost of `-log2 p` each: an interval of integers shrinks by every bit to the part that is the
 * bit's, and its leading bytes leave as they settle (range coding: Martin, 1979). All in integers, hence alike on every
 * machine.
 */
export class RangeEncoder implements BitCoder {
  #bytes = new Uint8Array(256);
  #length = 0;
  /** The interval is `#low` to `#low + #range`, in units of the last byte of a word that begins behind `#bytes`. */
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
    if (this.#range < LEAST_RANGE) this.#settle();
    return bit;
  }

  codePlain(value: number, bits: number): number {
    const part = this.#range >>> bits;
    this.#low += value * part;
    if (this.#low >= WORD) this.#carry();
    this.#range = value + 1 === 1 << bits ? this.#range - value * part : part;
    if (this.#range < LEAST_RANGE) this.#settle();
    return value;
  }

  /** The bytes written, in a buffer of their own: as few as name the interval, where zeros follow for ever. */
  finish(): Uint8Array {
    let word = roundest(this.#low, this.#range);
    if (word >= WORD) {
      this.#carry();
      word -= WORD;
    }
    for (; word > 0; word = (word % LEAST_RANGE) * 256) this.#push(Math.floor(word / LEAST_RANGE));
    while (this.#length > 0 && this.#bytes[this.#length - 1] === 0) this.#length--;
    return this.#bytes.slice(0, this.#length);
  }

  /** Hands over the bytes that the interval no longer leaves open. */
  #settle(): void {
    while (this.#range < LEAST_RANGE) {
      this.#push(Math.floor(this.#low / LEAST_RANGE));
      this.#low = (this.#low % LEAST_RANGE) * 256;
      this.#range *= 256;
    }
  }

  #carry(): void {
    this.#low %= WORD;
    // The interval never leaves what it was at first, so that some byte takes the carry.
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

/** Reads what a `RangeEncoder` wrote. Any bytes read as some bits; `finish` refuses those that no encoder writes. */
export class RangeDecoder implements BitCoder {
  readonly #bytes: Uint8Array;
  #next = 4;
  /** The four bytes before `#next`, and how far they lie above the interval's lower end. */
  #word: number;
  #offset: number;
  #range = WORD - 1;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#word = [0, 1, 2, 3].reduce((word, i) => word * 256 + (bytes[i] ?? 0), 0);
    this.#offset = this.#word;
    if (this.#offset >= this.#range) throw invalidCode('begins outside the interval');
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
    if (this.#range < LEAST_RANGE) this.#refill();
    return bit;
  }

  codePlain(_value: number, bits: number): number {
    const part = this.#range >>> bits;
    const value = Math.min((1 << bits) - 1, Math.floor(this.#offset / part));
    this.#offset -= value * part;
    this.#range = value + 1 === 1 << bits ? this.#range - value * part : part;
    if (this.#range < LEAST_RANGE) this.#refill();
    return value;
  }

  /** Refuses all but the one form that the encoder gives to the bits read. */
  finish(): void {
    if (this.#bytes.length > this.#next) throw invalidCode('has trailing bytes');
    if (this.#bytes.at(-1) === 0) throw invalidCode('has a zero behind its end');
    if (roundest(this.#word - this.#offset, this.#range) !== this.#word)
      throw invalidCode('has an end of another form');
  }

  #refill(): void {
    while (this.#range < LEAST_RANGE) {
      const byte = this.#next < this.#bytes.length ? this.#bytes[this.#next]! : 0;
      this.#next++;
      this.#word = (this.#word % LEAST_RANGE) * 256 + byte;
      this.#offset = this.#offset * 256 + byte;
      this.#range *= 256;
    }
  }
}

/** The part of `range` that a one takes: at least 1, and less than all, as the range is 2^24 at least. */
function partOf(range: number, probability: number): number {
  // Exact: 48 bits at the most.
  return Math.floor((range * probability) / CERTAIN);
}

/** The number in [low, low + range) that ends in the most zero bytes; of equals the lowest. */
function roundest(low: number, range: number): number {
  for (let grain = WORD; ; grain /= 256) {
    const word = Math.ceil(low / grain) * grain;
    if (word < low + range) return word;
  }
}
