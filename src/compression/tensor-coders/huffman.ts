import { BitReader, BitWriter, invalidCode } from '../../entropy-coding/bits.ts';
import { HuffmanReader, HuffmanWriter } from '../../entropy-coding/huffman.ts';
import { readSurvivors, survivorsOf, writeSurvivors } from './survivors.ts';
import type { TensorCoder } from './tensor-coder.ts';

/** The first class of gaps that is followed by raw bits. */
const PLAIN_CLASS = 8;

/**
 * Huffman-codes the gaps and codebook indices, as in Deep Compression (Han et al., ICLR 2016, section 4). Long gaps are
 * coded like Deflate distances: a symbol for the three leading bits, then the other bits raw. The paper uses 5-bit gaps
 * with filler entries instead, but at 2% density the fillers cost more than the gaps.
 */
export const huffmanCoder: TensorCoder = {
  id: 2,
  name: 'huffman',

  encode(codes, context) {
    const writer = new BitWriter(codes.length >> 4);
    return writeSurvivors(writer, survivorsOf(codes), context, (gaps, entries) => {
      const counts = new Uint32Array(classesOf(entries, gaps.length));
      for (let i = 0; i < gaps.length; i++) counts[classOf(gaps[i]!)]!++;
      const code = new HuffmanWriter(writer, counts);
      for (let i = 0; i < gaps.length; i++) {
        const gapClass = classOf(gaps[i]!);
        code.write(gapClass);
        if (gapClass >= PLAIN_CLASS) writer.writeLong(gaps[i]! - leastOf(gapClass), plainBits(gapClass));
      }
    });
  },

  decode(bytes, context) {
    const reader = new BitReader(bytes);
    return readSurvivors(reader, context, (entries, count) => {
      const code = new HuffmanReader(reader, classesOf(entries, count));
      return (largest) => {
        const gapClass = code.read();
        const gap = gapClass < PLAIN_CLASS ? gapClass : leastOf(gapClass) + reader.readLong(plainBits(gapClass));
        if (gap > largest) throw invalidCode('has a position that is out of range');
        return gap;
      };
    });
  },
};

/** Returns the number of gap classes needed for `count` unpruned weights among `entries`. */
const classesOf = (entries: number, count: number) => 1 + classOf(entries - count);

/** Returns a gap's Huffman symbol. Gaps up to 7 have one each, and larger gaps have four per power of two. */
function classOf(gap: number): number {
  const bits = Math.max(0, 29 - Math.clz32(gap));
  return 4 * bits + (gap >>> bits);
}

const plainBits = (gapClass: number) => Math.max(0, (gapClass >> 2) - 1);

const leastOf = (gapClass: number) => (gapClass - 4 * plainBits(gapClass)) * (1 << plainBits(gapClass));
