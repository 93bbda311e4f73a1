import type { BitReader, BitWriter } from '../../entropy-coding/bits.ts';
import { HuffmanReader, HuffmanWriter } from '../../entropy-coding/huffman.ts';
import { invalidCode } from '../../entropy-coding/invalid-code.ts';
import type { TensorContext } from './tensor-coder.ts';

/** A tensor's codes as a list of what is not pruned. */
export interface Survivors {
  /** Pruned entries between each survivor and the one before it, or the tensor's start. */
  readonly gaps: Uint32Array;
  /** Places of their values in the codebook, from 0 on. */
  readonly places: Uint8Array;
}

export function entriesOf({ shape }: TensorContext): number {
  return shape.reduce((product, side) => product * side, 1);
}

export function survivorsOf(codes: Uint8Array): Survivors {
  const places = codes.filter((code) => code > 0).map((code) => code - 1);
  const gaps = new Uint32Array(places.length);
  for (let i = 0, k = 0, next = 0; i < codes.length; i++) {
    if (codes[i] === 0) continue;
    gaps[k++] = i - next;
    next = i + 1;
  }
  return { gaps, places };
}

/** Bits that tell how many of `entries` there are. */
const countBits = (entries: number) => 32 - Math.clz32(entries);

/**
 * The frame that the coders of gaps share: the count of survivors; their gaps, unless nothing is pruned; then their
 * places in canonical Huffman codes.
 */
export function writeSurvivors(
  writer: BitWriter,
  { gaps, places }: Survivors,
  context: TensorContext,
  writeGaps: (gaps: Uint32Array, entries: number) => void,
): Uint8Array {
  const entries = entriesOf(context);
  writer.writeLong(gaps.length, countBits(entries));
  if (gaps.length > 0 && gaps.length < entries) writeGaps(gaps, entries);
  if (gaps.length > 0 && context.levels > 1) {
    const counts = new Uint32Array(context.levels);
    for (const place of places) counts[place]!++;
    const code = new HuffmanWriter(writer, counts);
    for (const place of places) code.write(place);
  }
  return writer.finish();
}

/**
 * The codes of what `writeSurvivors` wrote.
 *
 * @param gapReader gives what reads a gap of `largest` at the most, and throws MESSAGE_INVALID beyond it
 */
export function readSurvivors(
  reader: BitReader,
  context: TensorContext,
  gapReader: (entries: number, count: number) => (largest: number) => number,
): Uint8Array {
  const entries = entriesOf(context);
  const codes = new Uint8Array(entries);
  const count = reader.readLong(countBits(entries));
  if (count > entries) throw invalidCode('has more survivors than entries');
  if (count > 0 && context.levels < 1) throw invalidCode('has survivors where there are no values');
  if (count === entries) {
    codes.fill(1);
  } else if (count > 0) {
    const readGap = gapReader(entries, count);
    for (let left = count, next = 0; left > 0; left--) {
      next += readGap(entries - next - left);
      codes[next++] = 1;
    }
  }
  if (count > 0 && context.levels > 1) {
    const code = new HuffmanReader(reader, context.levels);
    for (let i = 0; i < entries; i++) if (codes[i] === 1) codes[i] = 1 + code.read();
  }
  reader.finish();
  return codes;
}
