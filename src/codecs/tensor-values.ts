import { BitReader, BitWriter } from '../entropy-coding/bits.ts';
import { AdaptiveRice, readRice, writeRice } from '../entropy-coding/rice.ts';
import type { Delta, Range } from '../sum/delta.ts';
import { MAX_MAGNITUDE } from '../sum/fixed-point.ts';
import { tensorSlices } from '../sum/tensor-layout.ts';
import { countBelow } from '../support/count-below.ts';
import { nonzeroValues } from './fixed-point-values.ts';
import { countBits, everyPosition, gapsOf, readPositions } from './gaps.ts';
import { type CodecContext, type EncodedDelta, invalidUpdate, type UpdateCodec } from './update-codec.ts';

const WIDTH_BITS = 5;
const TABLE_BITS = 8;
const MAX_TABLE_LENGTH = 2 ** TABLE_BITS - 1;

/**
 * Stores any values exactly in fixed point, at a cost that follows their sparsity and their quantization. It encodes what
 * a user's strategy sends. See protocols/updates/README.md for the format.
 */
export const tensorValuesCodec: UpdateCodec = {
  id: 9,
  name: 'tensor-values',

  encode(residual, selected, context: CodecContext) {
    const positions = selected === null ? everyPosition(context.range) : selected.slice();
    const values = nonzeroValues(residual, positions, context.unit);
    const writer = new BitWriter(2 * positions.length + 16);
    for (const slice of tensorSlices(context.layout, context.range)) {
      const [from, to] = [countBelow(positions, slice.low), countBelow(positions, slice.high)];
      writePositions(writer, positions.subarray(from, to), slice);
      if (to > from) writeValues(writer, values.subarray(from, to));
    }
    return { encoded: { magnitudes: [], payload: writer.finish() }, delta: { positions, offset: 0, values } };
  },

  decode({ magnitudes, payload }: EncodedDelta, { layout, range }: CodecContext): Delta {
    if (magnitudes.length > 0) throw invalidUpdate('magnitudes', 'must be empty for this codec');
    const reader = new BitReader(payload);
    const parts = Array.from(tensorSlices(layout, range), (slice) => {
      const positions = readTensorPositions(reader, slice);
      return { positions, values: positions.length > 0 ? readValues(reader, positions.length) : [] };
    });
    reader.finish();
    const positions = new Uint32Array(parts.reduce((count, part) => count + part.positions.length, 0));
    const values = new Int32Array(positions.length);
    let at = 0;
    for (const part of parts) {
      positions.set(part.positions, at);
      values.set(part.values, at);
      at += part.positions.length;
    }
    return { positions, offset: 0, values };
  },
};

function writePositions(writer: BitWriter, positions: Uint32Array, slice: Range): void {
  writer.writeLong(positions.length, countBits(slice));
  if (positions.length === slice.high - slice.low) return;
  const rice = new AdaptiveRice(slice.high - slice.low, positions.length);
  for (const gap of gapsOf(positions, slice)) writeRice(writer, gap, rice);
}

function readTensorPositions(reader: BitReader, slice: Range): Uint32Array {
  const size = slice.high - slice.low;
  const count = reader.readLong(countBits(slice));
  if (count > size) throw invalidUpdate('payload', 'has more entries than its tensor');
  if (count > reader.remaining) throw invalidUpdate('payload', 'is truncated');
  const rice = new AdaptiveRice(size, count);
  return readPositions(count, slice, count === size ? () => 0 : (slack) => readRice(reader, rice, slack), () => {});
}

function writeValues(writer: BitWriter, values: Int32Array): void {
  const table = new Map<number, number>();
  let magnitudeBits = 0;
  for (const value of values) {
    magnitudeBits |= Math.abs(value);
    if (table.size <= MAX_TABLE_LENGTH && !table.has(value)) table.set(value, table.size);
  }
  const width = bitLength(magnitudeBits);
  const indexBits = bitsPerIndex(table.size);
  const isShorter = (table.size - values.length) * (width + 1) + values.length * indexBits < 0;
  const hasTable = table.size <= MAX_TABLE_LENGTH && isShorter;
  writer.write(width, WIDTH_BITS);
  writer.write(hasTable ? table.size : 0, TABLE_BITS);
  for (const value of hasTable ? table.keys() : values) writer.writeLong(2 * Math.abs(value) + +(value < 0), width + 1);
  if (hasTable) for (const value of values) writer.write(table.get(value)!, indexBits);
}

function readValues(reader: BitReader, count: number): Int32Array {
  const width = reader.read(WIDTH_BITS);
  const tableLength = reader.read(TABLE_BITS);
  if (width > bitLength(MAX_MAGNITUDE)) throw invalidUpdate('payload', 'has values that are too wide');
  const written = new Int32Array(tableLength || count);
  for (let i = 0; i < written.length; i++) {
    const bits = reader.readLong(width + 1);
    const magnitude = bits >>> 1;
    if (magnitude === 0 || magnitude > MAX_MAGNITUDE) throw invalidUpdate('payload', 'contains a value out of bounds');
    written[i] = bits & 1 ? -magnitude : magnitude;
  }
  if (tableLength === 0) return written;
  const indexBits = bitsPerIndex(tableLength);
  const values = new Int32Array(count);
  for (let i = 0; i < count; i++) {
    const index = reader.read(indexBits);
    if (index >= tableLength) throw invalidUpdate('payload', 'has an index past the end of its value table');
    values[i] = written[index]!;
  }
  return values;
}

/** Every entry takes at least one bit, so the payload's size limits how much a decoder allocates. */
function bitsPerIndex(tableLength: number): number {
  return Math.max(1, bitLength(tableLength - 1));
}

function bitLength(value: number): number {
  return 32 - Math.clz32(value);
}
