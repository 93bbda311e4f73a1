import { BitReader, BitWriter } from '../../entropy-coding/bits.ts';
import { HuffmanReader, HuffmanWriter } from '../../entropy-coding/huffman.ts';
import { invalidCode } from '../../entropy-coding/invalid-code.ts';
import { readSurvivors, survivorsOf, writeSurvivors } from './survivors.ts';
import type { TensorCoder } from './tensor-coder.ts';

/**
 * Gaps and places in Huffman codes, as in Deep Compression (Han et al., ICLR 2016, section 4). Long gaps share a code by
 * their three leading bits, and the others follow it as they are, as distances do in Deflate: there a gap has five bits
 * and fillers, which at 2 % take more than the gaps.
 */
export const huffmanCoder: TensorCoder = {
  id: 2,
  name: 'huffman',

  encode(codes, context) {
    const writer = new BitWriter(codes.length >> 4);
    return writeSurvivors(writer, survivorsOf(codes), context, (gaps, entries) => {
      const counts = new Uint32Array(classesOf(entries, gaps.length));
      for (const gap of gaps) counts[classOf(gap)]!++;
      const code = new HuffmanWriter(writer, counts);
      for (const gap of gaps) {
        code.write(classOf(gap));
        const bits = plainBits(classOf(gap));
        writer.writeLong(gap % 2 ** bits, bits);
      }
    });
  },

  decode(bytes, context) {
    const reader = new BitReader(bytes);
    return readSurvivors(reader, context, (entries, count) => {
      const code = new HuffmanReader(reader, classesOf(entries, count));
      return (largest) => {
        const gapClass = code.read();
        const gap = leastOf(gapClass) + reader.readLong(plainBits(gapClass));
        if (gap > largest) throw invalidCode('has a position outside its range');
        return gap;
      };
    });
  },
};

/** Classes that the gaps of `count` survivors among `entries` may have. */
const classesOf = (entries: number, count: number) => 1 + classOf(entries - count);

/** Up to 7 every gap is its own class; from there on a doubling has four. */
function classOf(gap: number): number {
  const bits = Math.max(0, 29 - Math.clz32(gap));
  return 4 * bits + (gap >>> bits);
}

const plainBits = (gapClass: number) => Math.max(0, (gapClass >> 2) - 1);

const leastOf = (gapClass: number) => (gapClass - 4 * plainBits(gapClass)) * 2 ** plainBits(gapClass);
