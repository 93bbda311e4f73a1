import { type BitReader, type BitWriter, invalidCode } from '../../entropy-coding/bits.ts';
import { countNonzero, histogramOf } from '../../entropy-coding/entropy.ts';
import { HuffmanReader, HuffmanWriter } from '../../entropy-coding/huffman.ts';
import { productOf } from '../named/geometry.ts';
import type { TensorContext } from './tensor-coder.ts';

/** A sparse representation of a tensor: the list of its unpruned weights. */
export interface Survivors {
  /** The number of pruned entries between each unpruned weight and the previous one, or the start of the tensor. */
  readonly gaps: Uint32Array;
  /** The zero-based codebook index of each unpruned weight. */
  readonly places: Uint8Array;
}

export function survivorsOf(codes: Uint8Array): Survivors {
  const places = new Uint8Array(countNonzero(codes));
  const gaps = new Uint32Array(places.length);
  // The loop has no branch, because the positions of zeros cannot be predicted.
  for (let i = 0, k = 0, gap = 0; k < places.length; i++) {
    const code = codes[i]!;
    const kept = -code >> 31;
    gaps[k] = gap;
    places[k] = code - 1;
    gap = (gap + 1) & ~kept;
    k -= kept;
  }
  return { gaps, places };
}

/** Returns the number of bits needed to store a count of up to `entries`. */
const countBits = (entries: number) => 32 - Math.clz32(entries);

/**
 * Writes the layout shared by the Rice and Huffman coders: the number of unpruned weights, their gaps (omitted if
 * nothing is pruned), and their Huffman-coded codebook indices.
 */
export function writeSurvivors(
  writer: BitWriter,
  { gaps, places }: Survivors,
  context: TensorContext,
  writeGaps: (gaps: Uint32Array, entries: number) => void,
): Uint8Array {
  const entries = productOf(context.shape);
  writer.writeLong(gaps.length, countBits(entries));
  if (gaps.length > 0 && gaps.length < entries) writeGaps(gaps, entries);
  if (gaps.length > 0 && context.levels > 1) {
    const code = new HuffmanWriter(writer, histogramOf(places).subarray(0, context.levels));
    for (let k = 0; k < places.length; k++) code.write(places[k]!);
  }
  return writer.finish();
}

/**
 * Decodes the output of `writeSurvivors` into one code per entry.
 *
 * @param gapReader returns a function that reads one gap and throws MESSAGE_INVALID if it exceeds `largest`
 */
export function readSurvivors(
  reader: BitReader,
  context: TensorContext,
  gapReader: (entries: number, count: number) => (largest: number) => number,
): Uint8Array {
  const entries = productOf(context.shape);
  const codes = new Uint8Array(entries);
  const count = reader.readLong(countBits(entries));
  if (count > entries) throw invalidCode('has more unpruned weights than the tensor has entries');
  if (count > 0 && context.levels < 1) throw invalidCode('has unpruned weights but an empty codebook');
  // The indices follow all of the gaps, so the positions are kept until then.
  const positions = count < entries && context.levels > 1 ? new Uint32Array(count) : null;
  if (count === entries) {
    codes.fill(1);
  } else if (count > 0) {
    const readGap = gapReader(entries, count);
    for (let k = 0, next = 0; k < count; k++) {
      next += readGap(entries - next - (count - k));
      if (positions !== null) positions[k] = next;
      codes[next++] = 1;
    }
  }
  if (count > 0 && context.levels > 1) {
    const code = new HuffmanReader(reader, context.levels);
    for (let k = 0; k < count; k++) codes[positions === null ? k : positions[k]!] = 1 + code.read();
  }
  reader.finish();
  return codes;
}
