import { type BitReader, type BitWriter, invalidCode, MAX_BITS_PER_CALL } from './bits.ts';

/** The largest Rice parameter. It lets the remainder and the unary stop bit be written in one call. */
const MAX_PARAMETER = MAX_BITS_PER_CALL - 1;
/**
 * A gap whose quotient reaches this limit is stored raw, because a gap after a dense cluster can be in the millions.
 */
const MAX_QUOTIENT = 24;
const PLAIN_BITS = 32;
/** The running sum and count are halved when the count reaches this many gaps. */
const MAX_GAPS = 32;
/**
 * For geometrically distributed gaps, the best parameter is the bit length of this factor times (mean gap + 1). See
 * Kiely, JPL IPN Progress Report 42-159, 2004.
 */
const MEAN_FACTOR = 0.481;

/**
 * Adapts the Rice parameter to recent gaps, identically in the writer and the reader. Selected positions form clusters,
 * so no fixed parameter works well (as in LOCO-I: Weinberger et al., IEEE Transactions on Image Processing 9(8), 2000,
 * section III-C).
 */
export class AdaptiveRice {
  #gaps = MAX_GAPS / 2;
  #sum: number;
  /** The Rice parameter for the next gap. */
  parameter: number;

  /** Starts from the mean gap of `count` positions spread over `entries` entries. */
  constructor(entries: number, count: number) {
    this.#sum = this.#gaps * Math.floor((entries - count) / Math.max(1, count));
    this.parameter = this.#best();
  }

  /**
   * Records a gap. Very long gaps are clamped, so that one outlier does not skew the parameter for hundreds of gaps.
   */
  add(gap: number): void {
    this.#sum += Math.min(gap, MAX_QUOTIENT << this.parameter);
    if (++this.#gaps === MAX_GAPS) {
      this.#gaps /= 2;
      this.#sum = Math.floor(this.#sum / 2);
    }
    this.parameter = this.#best();
  }

  #best(): number {
    return Math.min(MAX_PARAMETER, 32 - Math.clz32(MEAN_FACTOR * (this.#sum / this.#gaps + 1)));
  }
}

/** Writes a gap below 2^32: the quotient `gap >> parameter` in unary, then the remainder in binary. */
export function writeRice(writer: BitWriter, gap: number, rice: AdaptiveRice): void {
  const { parameter } = rice;
  const quotient = gap >>> parameter;
  const remainder = gap & ((1 << parameter) - 1);
  if (quotient + 1 + parameter <= MAX_BITS_PER_CALL) {
    writer.write((1 << parameter) | remainder, quotient + 1 + parameter);
  } else if (quotient >= MAX_QUOTIENT) {
    writer.writeUnary(MAX_QUOTIENT);
    writer.writeLong(gap, PLAIN_BITS);
  } else {
    writer.writeUnary(quotient);
    writer.write(remainder, parameter);
  }
  rice.add(gap);
}

/**
 * Reads a gap. Throws MESSAGE_INVALID if it exceeds `largest` or is not encoded the way `writeRice` would encode it.
 */
export function readRice(reader: BitReader, rice: AdaptiveRice, largest: number): number {
  const { parameter } = rice;
  const zeros = reader.readUnary(MAX_QUOTIENT);
  const isPlain = zeros === MAX_QUOTIENT;
  const gap = isPlain ? reader.readLong(PLAIN_BITS) : (zeros << parameter) + reader.read(parameter);
  if (gap > largest) throw invalidCode('has a position that is out of range');
  if (isPlain && gap >>> parameter < MAX_QUOTIENT) throw invalidCode('uses the escape code for a short gap');
  rice.add(gap);
  return gap;
}
