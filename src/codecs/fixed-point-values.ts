import { BitReader, BitWriter } from '../entropy-coding/bits.ts';
import { AdaptiveRice, readRice, writeRice } from '../entropy-coding/rice.ts';
import type { Delta, Range } from '../sum/delta.ts';
import { fixedPointValue, MAX_MAGNITUDE, requireFinite } from '../sum/fixed-point.ts';
import { countBits, everyPosition, gapsOf, readCount, readPositions } from './gaps.ts';
import { type CodecContext, type EncodedDelta, invalidUpdate, type UpdateCodec } from './update-codec.ts';

/** Bits used to store an absolute value, which ranges from 1 to `MAX_MAGNITUDE`. */
const AMOUNT_BITS = 29;

/**
 * A sparse codec that stores an exact value for each entry. It is used for sums of several updates, which contain few
 * distinct absolute values ("amounts"). The payload lists each amount once, and each entry has a gap, a sign and an
 * index into that list.
 */
export const fixedPointValuesCodec: UpdateCodec = {
  id: 3,
  name: 'fixed-point-values',

  encode(residual, selected, { range, unit }: CodecContext) {
    const positions = selected === null ? everyPosition(range) : selected.slice();
    const values = nonzeroValues(residual, positions, unit);
    const delta: Delta = { positions, offset: 0, values };
    return { encoded: { magnitudes: [], payload: writeValues(positions, values, range) }, delta };
  },

  decode({ magnitudes, payload }: EncodedDelta, { range }: CodecContext): Delta {
    if (magnitudes.length > 0) throw invalidUpdate('magnitudes', 'must be empty for this codec');
    return { ...readValues(payload, range), offset: 0 };
  },
};

/** Converts some entries to fixed point, with a magnitude of at least one unit. Throws TRAINING_DIVERGED. */
export function nonzeroValues(residual: Float32Array, positions: Uint32Array, unit: number): Int32Array {
  const values = new Int32Array(positions.length);
  for (let i = 0; i < positions.length; i++) {
    const entry = residual[positions[i]!]!;
    requireFinite(entry);
    values[i] = Math.max(1, fixedPointValue(Math.abs(entry), unit)) * (entry < 0 ? -1 : 1);
  }
  return values;
}

/** Encodes `values` at ascending `positions`. Each value must be nonzero and within ±`MAX_MAGNITUDE`. */
export function writeValues(positions: Uint32Array, values: Int32Array, range: Range): Uint8Array {
  const amounts = Uint32Array.from(new Set(values.map(Math.abs))).sort();
  const indices = new Map(Array.from(amounts, (amount, index) => [amount, index]));
  const indexBits = bitsPerIndex(amounts.length);
  const gaps = gapsOf(positions, range);
  const writer = new BitWriter(4 * (gaps.length + amounts.length) + 16);
  writer.writeLong(gaps.length, countBits(range));
  if (gaps.length === 0) return writer.finish();
  writer.writeLong(amounts.length, countBits(range));
  for (const amount of amounts) writer.writeLong(amount, AMOUNT_BITS);
  const rice = new AdaptiveRice(range.high - range.low, gaps.length);
  for (let i = 0; i < gaps.length; i++) {
    writeRice(writer, gaps[i]!, rice);
    writer.write(values[i]! < 0 ? 1 : 0, 1);
    writer.writeLong(indices.get(Math.abs(values[i]!))!, indexBits);
  }
  return writer.finish();
}

function readValues(payload: Uint8Array, range: Range): { positions: Uint32Array; values: Int32Array } {
  const reader = new BitReader(payload);
  const count = readCount(reader, range);
  const values = new Int32Array(count);
  const amounts = count > 0 ? readAmounts(reader, count, range) : values;
  const indexBits = bitsPerIndex(amounts.length);
  const rice = new AdaptiveRice(range.high - range.low, count);
  const readGap = (slack: number) => readRice(reader, rice, slack);
  const positions = readPositions(count, range, readGap, (i) => {
    const sign = 1 - 2 * reader.read(1);
    const amount = amounts[reader.readLong(indexBits)];
    if (amount === undefined) throw invalidUpdate('payload', 'has an index past the end of its value table');
    values[i] = sign * amount;
  });
  reader.finish();
  return { positions, values };
}

/** Reads the table of distinct absolute values, which must be in ascending order. */
function readAmounts(reader: BitReader, count: number, range: Range): Int32Array {
  const length = reader.readLong(countBits(range));
  if (length < 1 || length > count) {
    throw invalidUpdate('payload', 'has a value table that is empty or longer than the entry count');
  }
  if (AMOUNT_BITS * length > reader.remaining) throw invalidUpdate('payload', 'is truncated');
  const amounts = new Int32Array(length);
  for (let index = 0, previous = 0; index < length; index++) {
    const amount = reader.readLong(AMOUNT_BITS);
    if (amount <= previous || amount > MAX_MAGNITUDE) {
      throw invalidUpdate('payload', 'has a table value that is out of order or out of bounds');
    }
    amounts[index] = amount;
    previous = amount;
  }
  return amounts;
}

function bitsPerIndex(amounts: number): number {
  return amounts < 2 ? 0 : 32 - Math.clz32(amounts - 1);
}
