import { BitReader, BitWriter } from '../entropy-coding/bits.ts';
import { LateGaps, readRice, writeRice } from '../entropy-coding/rice.ts';
import { countBits, gapsOf, readCount, readPositions } from './gaps.ts';
import { type Signs, signCode } from './sign-code.ts';
import type { CodeContext } from './update-code.ts';

/**
 * Signs and shared magnitudes in one bit stream: the count of entries, in as many bits as the range's length takes, then
 * per entry the gap to its predecessor in Rice code and the sign.
 */
export const signMagnitudeCode = signCode(1, 'sign-magnitude', { write, read });

/** Bytes of an entry at first: a hundredth of all take about one each. */
const ENTRY_BYTES = 2;

function write({ positions, values }: Signs, { range }: CodeContext): Uint8Array {
  const gaps = gapsOf(positions, range);
  const count = gaps.length;
  const writer = new BitWriter(ENTRY_BYTES * count);
  writer.writeLong(count, countBits(range));
  const late = new LateGaps(range.high - range.low, count);
  for (let i = 0; i < count; i++) {
    writeRice(writer, gaps[i]!, late);
    writer.write(values[i]! < 0 ? 1 : 0, 1);
  }
  return writer.finish();
}

function read(payload: Uint8Array, { range }: CodeContext): Signs {
  const reader = new BitReader(payload);
  const count = readCount(reader, range);
  const values = new Int32Array(count);
  const late = new LateGaps(range.high - range.low, count);
  const readGap = (slack: number) => readRice(reader, late, slack);
  const positions = readPositions(count, range, readGap, (i) => {
    values[i] = 1 - 2 * reader.read(1);
  });
  reader.finish();
  return { positions, values };
}
