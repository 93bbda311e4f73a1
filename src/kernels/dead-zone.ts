import { FoundEntries, forEachStrip, total, totalWords } from './vectors.ts';
import { allocate, run, sliceOf, withWorkspace } from './workspace.ts';

/** An entry takes at most 96 bits. The kernels access up to as many beyond the last one. */
const ENTRY_WORDS = 3;
/** See dead-zone.c. */
const SUMMED = 8192;
/** The size of a `GapList`, and its words that hold the incomplete byte. */
const LIST_WORDS = 8;
const BITS_WORD = 2;
const HELD_WORD = 3;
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

/** The range of a list's positions, and whether each is followed by the sign of its level or by a magnitude above 1. */
export interface ListFormat {
  readonly low: number;
  readonly high: number;
  readonly hasSigns: boolean;
}

const list = new Int32Array(LIST_WORDS);

/** Returns the smallest and the largest magnitude. The largest is NaN if any entry is. */
export function magnitudeRange(entries: Float32Array): { least: number; most: number } {
  const range = Float32Array.of(Number.POSITIVE_INFINITY, 0);
  forEachStrip(entries.length, (low, high) =>
    run('magnitudeRange', [range], [entries.subarray(low, high)], high - low),
  );
  return { least: range[0]!, most: range[1]! };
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
  let ones = 0;
  total[0] = 0;
  forEachStrip(entries.length, (low, high) =>
    withWorkspace(() => {
      const outputs = [sliceOf(levels, low, high), allocate(SUMMED + 3), totalWords];
      ones += run('toLevels', outputs, [entries.subarray(low, high)], high - low, largest, step, offset);
    }),
  );
  return { ones, sum: total[0]! };
}

/** Replaces each level with `first + (|level| - 1) * step`, up to 2^28 and with its sign. The step must be positive. */
export function fromLevels(levels: Int32Array, first: number, step: number): void {
  forEachStrip(levels.length, (low, high) =>
    run('fromLevels', [levels.subarray(low, high)], [], high - low, first, step),
  );
}

/** Returns the indices and the magnitudes of the levels above 1. Call it inside `withWorkspace`. */
export function findHigher(levels: Int32Array): Levels {
  const higher = new FoundEntries(levels.length);
  forEachStrip(levels.length, (low, high) => {
    higher.length += run('findHigher', higher.reserve(high - low), [levels.subarray(low, high)], high - low, low);
  });
  const { positions, values, length } = higher;
  return { positions: positions.subarray(0, length), levels: new Int32Array(values.buffer, values.byteOffset, length) };
}

/**
 * Writes the gap before each position in the adaptive Rice code, followed by its level. It continues a partial byte, and
 * returns the next one. `write` must copy the complete bytes.
 */
export function writeGaps(
  { positions, levels }: Levels,
  { low, high, hasSigns }: ListFormat,
  { bits, held }: PartialByte,
  write: (bytes: Uint8Array) => void,
): PartialByte {
  run('beginGaps', [list], [], low, high, positions.length, bits, held);
  forEachStrip(positions.length, (from, to) =>
    withCodeBuffer(to - from, (words, bytes) => {
      const inputs = [positions.subarray(from, to), sliceOf(levels, from, to)];
      write(bytes.subarray(0, run('writeGaps', [list, words], inputs, to - from, Number(hasSigns))));
    }),
  );
  return { bits: list[BITS_WORD]!, held: list[HELD_WORD]! };
}

/** The inverse of `writeGaps`, from a bit of the payload on. Returns the position of the next bit, or what is wrong. */
export function readGaps(
  payload: Uint8Array,
  firstBit: number,
  { low, high, hasSigns }: ListFormat,
  { positions, levels }: Levels,
): number | string {
  run('beginGaps', [list], [], low, high, positions.length, firstBit % 8, 0);
  let [byte, read] = [Math.floor(firstBit / 8), 0];
  forEachStrip(positions.length, (from, to) => {
    if (read < 0) return;
    withCodeBuffer(to - from, (words, bytes) => {
      const piece = payload.subarray(byte, byte + bytes.length);
      bytes.set(piece);
      const outputs = [list, positions.subarray(from, to), sliceOf(levels, from, to)];
      read = run('readGaps', outputs, [words], to - from, 8 * piece.length, Number(hasSigns));
      byte += read;
    });
  });
  return read < 0 ? PROBLEMS[-read - 1]! : 8 * byte + list[BITS_WORD]!;
}

/** Lends `bytes` for the code of this many entries after a partial byte. `words` includes the kernels' padding. */
function withCodeBuffer(entries: number, use: (words: Float32Array, bytes: Uint8Array) => void): void {
  withWorkspace(() => {
    const words = allocate(ENTRY_WORDS * (entries + 2));
    use(words, new Uint8Array(words.buffer, words.byteOffset, 4 * ENTRY_WORDS * entries + 1));
  });
}
