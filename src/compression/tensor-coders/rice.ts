import { BitReader, BitWriter } from '../../entropy-coding/bits.ts';
import { AdaptiveRice, readRice, writeRice } from '../../entropy-coding/rice.ts';
import { readSurvivors, survivorsOf, writeSurvivors } from './survivors.ts';
import type { TensorCoder } from './tensor-coder.ts';

/**
 * Rice-codes the gaps and Huffman-codes the codebook indices. The gaps need no table, and they take fewer bytes than
 * Huffman-coded gaps if the unpruned weights form clusters.
 */
export const riceCoder: TensorCoder = {
  id: 1,
  name: 'rice',

  encode(codes, context) {
    const writer = new BitWriter(codes.length >> 4);
    return writeSurvivors(writer, survivorsOf(codes), context, (gaps, entries) => {
      const rice = new AdaptiveRice(entries, gaps.length);
      for (let k = 0; k < gaps.length; k++) writeRice(writer, gaps[k]!, rice);
    });
  },

  decode(bytes, context) {
    const reader = new BitReader(bytes);
    return readSurvivors(reader, context, (entries, count) => {
      const rice = new AdaptiveRice(entries, count);
      return (largest) => readRice(reader, rice, largest);
    });
  },
};
