import { BitReader, BitWriter } from '../entropy-coding/bits.ts';
import { AdaptiveRice, readRice, writeRice } from '../entropy-coding/rice.ts';
import { countBits, gapsOf, readCount, readPositions } from './gaps.ts';
import { type Signs, signCodec } from './sign-codec.ts';
import type { CodecContext } from './update-codec.ts';

/**
 * A sign codec that writes a plain bit stream. The stream starts with the number of entries, in as many bits as the
 * range's length needs. Each entry then has a Rice-coded gap from the previous position, and a sign bit.
 */
export const signMagnitudeCodec = signCodec(1, 'sign-magnitude', { write, read });

/** Initial buffer size per entry, in bytes. At 1% density an entry takes about one byte. */
const ENTRY_BYTES = 2;

function write({ positions, values }: Signs, { range }: CodecContext): Uint8Array {
  const gaps = gapsOf(positions, range);
  const count = gaps.length;
  const writer = new BitWriter(ENTRY_BYTES * count);
  writer.writeLong(count, countBits(range));
  const rice = new AdaptiveRice(range.high - range.low, count);
  for (let i = 0; i < count; i++) {
    writeRice(writer, gaps[i]!, rice);
    writer.write(values[i]! < 0 ? 1 : 0, 1);
  }
  return writer.finish();
}

function read(payload: Uint8Array, { range }: CodecContext): Signs {
  const reader = new BitReader(payload);
  const count = readCount(reader, range);
  const values = new Int32Array(count);
  const rice = new AdaptiveRice(range.high - range.low, count);
  const readGap = (slack: number) => readRice(reader, rice, slack);
  const positions = readPositions(count, range, readGap, (i) => {
    values[i] = 1 - 2 * reader.read(1);
  });
  reader.finish();
  return { positions, values };
}
