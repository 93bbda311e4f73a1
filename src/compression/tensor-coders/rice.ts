import { BitReader, BitWriter } from '../../entropy-coding/bits.ts';
import { LateGaps, readRice, writeRice } from '../../entropy-coding/rice.ts';
import { readSurvivors, survivorsOf, writeSurvivors } from './survivors.ts';
import type { TensorCoder } from './tensor-coder.ts';

/** Gaps in Rice codes, places in Huffman codes: no table is needed, and where survivors lie in groups they take less than gaps in Huffman codes. */
export const riceCoder: TensorCoder = {
  id: 1,
  name: 'rice',

  encode(codes, context) {
    const writer = new BitWriter(codes.length >> 4);
    return writeSurvivors(writer, survivorsOf(codes), context, (gaps, entries) => {
      const late = new LateGaps(entries, gaps.length);
      for (const gap of gaps) writeRice(writer, gap, late);
    });
  },

  decode(bytes, context) {
    const reader = new BitReader(bytes);
    return readSurvivors(reader, context, (entries, count) => {
      const late = new LateGaps(entries, count);
      return (largest) => readRice(reader, late, largest);
    });
  },
};
