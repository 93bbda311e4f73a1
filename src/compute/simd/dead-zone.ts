import { forEachTile, simd, TILE } from './tiles.ts';

/** An entry takes at most 58 bits, so the code of this many fits in an operand. */
const CODED_AT_ONCE = TILE / 2;
/** The words of a `GapList` that hold the incomplete byte. */
const BITS_WORD = 3;
const HELD_WORD = 4;
/** By the negated result of the kernel. */
const PROBLEMS = [
  'is truncated',
  'has a unary code that is too long',
  'has a position that is out of range',
  'uses the escape code for a short gap',
];

/** The selected entries of an update. A level is at least 1, and is negated for an entry that decreases. */
export interface Levels {
  readonly positions: Uint32Array;
  readonly levels: Int32Array;
}

/** A value of up to seven bits that does not fill a byte. */
export interface PartialByte {
  readonly bits: number;
  readonly held: number;
}

type Bounds = { readonly low: number; readonly high: number };

/** Returns the smallest and the largest magnitude. The largest is NaN if any entry is. */
export function magnitudeRange(entries: Float32Array): { least: number; most: number } {
  const { kernels, operands } = simd();
  const [a] = operands;
  let [least, most] = [Number.POSITIVE_INFINITY, 0];
  forEachTile(entries.length, (low, count) => {
    kernels['magnitudeRange']!(count, a.load(entries, low, count));
    least = Math.min(least, a.floats[0]!);
    most = Math.max(most, a.floats[1]!);
  });
  return { least, most };
}

/**
 * Sets each level to `max(1, floor(min(|entry|, largest) / step + offset))`, with the entry's sign. Returns the number of
 * entries of level 1, and the sum of their magnitudes.
 */
export function toLevels(
  entries: Float32Array,
  levels: Int32Array,
  { largest, step, offset }: Record<'largest' | 'step' | 'offset', number>,
): { ones: number; sum: number } {
  const { kernels, operands } = simd();
  const [a, b] = operands;
  let [ones, sum] = [0, 0];
  forEachTile(entries.length, (low, count) => {
    ones += kernels['toLevels']!(count, a.load(entries, low, count), b.address, largest, step, offset);
    sum += a.floats[0]!;
    b.store(levels, low, count);
  });
  return { ones, sum };
}

/** Replaces each level with `first + (|level| - 1) * step`, up to 2^28 and with its sign. The step must be positive. */
export function fromLevels(levels: Int32Array, first: number, step: number): void {
  const { kernels, operands } = simd();
  forEachTile(levels.length, (low, count) => {
    kernels['fromLevels']!(count, operands[0].load(levels, low, count), first, step);
    operands[0].store(levels, low, count);
  });
}

/**
 * Writes the gap before each position in the adaptive Rice code, followed by its sign. It continues a partial byte, and
 * returns the next one. `write` must copy the complete bytes.
 */
export function writeGaps(
  { positions, levels }: Levels,
  { low, high }: Bounds,
  { bits, held }: PartialByte,
  write: (bytes: Uint8Array) => void,
): PartialByte {
  const { kernels, operands } = simd();
  const [list, a, b, c] = operands;
  kernels['beginGaps']!(list.address, low, high, positions.length, bits, held);
  for (let at = 0; at < positions.length; at += CODED_AT_ONCE) {
    const count = Math.min(CODED_AT_ONCE, positions.length - at);
    const addresses = [list.address, a.load(positions, at, count), b.load(levels, at, count), c.address];
    write(c.bytes.subarray(0, kernels['writeGaps']!(count, ...addresses)));
  }
  return { bits: list.words[BITS_WORD]!, held: list.words[HELD_WORD]! };
}

/**
 * The inverse of `writeGaps`, from a bit of the payload on. Each level becomes 1 or -1. Returns the position of the next
 * bit, or what is wrong with the payload.
 */
export function readGaps(
  payload: Uint8Array,
  firstBit: number,
  { low, high }: Bounds,
  { positions, levels }: Levels,
): number | string {
  const { kernels, operands } = simd();
  const [list, a, b, c] = operands;
  kernels['beginGaps']!(list.address, low, high, positions.length, firstBit % 8, 0);
  let byte = Math.floor(firstBit / 8);
  for (let at = 0; at < positions.length; at += CODED_AT_ONCE) {
    const count = Math.min(CODED_AT_ONCE, positions.length - at);
    const piece = payload.subarray(byte, byte + 8 * count + 1).subarray(0, c.bytes.length);
    c.bytes.set(piece);
    const read = kernels['readGaps']!(count, list.address, a.address, b.address, c.address, piece.length);
    if (read < 0) return PROBLEMS[-read - 1]!;
    a.store(positions, at, count);
    b.store(levels, at, count);
    byte += read;
  }
  return 8 * byte + list.words[BITS_WORD]!;
}
