import { type BitReader, type BitWriter, MAX_BITS_PER_CALL } from './bits.ts';
import { invalidCode } from './invalid-code.ts';

/** Largest Rice parameter: a remainder is written in one call, with one bit of the unary part beside it. */
const MAX_PARAMETER = MAX_BITS_PER_CALL - 1;
/** A quotient from here on is not told in unary: behind a dense group the next gap may be a million. */
const MOST_ZEROS = 24;
const PLAIN_BITS = 32;
/** Gaps that are remembered at the most: then half of them are forgotten. */
const MOST_GAPS = 32;
/** For geometric gaps the best parameter has as many digits as this much of their mean, their ends counted (Kiely, JPL IPN Progress Report 42-159, 2004). */
const SHARE_OF_MEAN = 0.481;

/**
 * The gaps lately, from which writer and reader alike choose the Rice parameter of the next one: what is chosen lies in
 * groups, for which no one parameter is best (as in LOCO-I: Weinberger et al., IEEE Transactions on Image Processing 9(8),
 * 2000, section III-C).
 */
export class LateGaps {
  #gaps = MOST_GAPS / 2;
  #sum: number;
  /** For the next gap. */
  parameter: number;

  /** Where `count` places among `entries` are taken; where none are, no gap follows. */
  constructor(entries: number, count: number) {
    this.#sum = this.#gaps * Math.floor((entries - count) / Math.max(1, count));
    this.parameter = this.#best();
  }

  /** One gap of millions must not spoil the parameter for hundreds of short ones: it counts as the least that is not told in unary. */
  add(gap: number): void {
    this.#sum += Math.min(gap, MOST_ZEROS * 2 ** this.parameter);
    if (++this.#gaps === MOST_GAPS) {
      this.#gaps /= 2;
      this.#sum = Math.floor(this.#sum / 2);
    }
    this.parameter = this.#best();
  }

  #best(): number {
    return Math.min(MAX_PARAMETER, 32 - Math.clz32(SHARE_OF_MEAN * (this.#sum / this.#gaps + 1)));
  }
}

/** Writes `gap`, below 2^32: its quotient by `2^parameter` in unary, then the remainder. */
export function writeRice(writer: BitWriter, gap: number, late: LateGaps): void {
  const { parameter } = late;
  const quotient = gap >>> parameter;
  const remainder = gap & ((1 << parameter) - 1);
  if (quotient + 1 + parameter <= MAX_BITS_PER_CALL) {
    writer.write((1 << parameter) | remainder, quotient + 1 + parameter);
  } else if (quotient >= MOST_ZEROS) {
    writer.writeUnary(MOST_ZEROS);
    writer.writeLong(gap, PLAIN_BITS);
  } else {
    writer.writeUnary(quotient);
    writer.write(remainder, parameter);
  }
  late.add(gap);
}

/** Reads a gap; throws MESSAGE_INVALID where it exceeds `largest`, or is not as `writeRice` writes it. */
export function readRice(reader: BitReader, late: LateGaps, largest: number): number {
  const { parameter } = late;
  const zeros = reader.readUnary(MOST_ZEROS);
  const isPlain = zeros === MOST_ZEROS;
  const gap = isPlain ? reader.readLong(PLAIN_BITS) : zeros * 2 ** parameter + reader.read(parameter);
  if (gap > largest) throw invalidCode('has a position outside its range');
  if (isPlain && gap >>> parameter < MOST_ZEROS) throw invalidCode('has a short gap in the form of a long one');
  late.add(gap);
  return gap;
}
