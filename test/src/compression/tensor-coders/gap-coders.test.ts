import { expect, test } from 'vitest';
import { huffmanCoder } from '../../../../src/compression/tensor-coders/huffman.ts';
import { riceCoder } from '../../../../src/compression/tensor-coders/rice.ts';
import { survivorsOf } from '../../../../src/compression/tensor-coders/survivors.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { entropyBytes, imageWeights, independentTensor } from '../../../support/coded-tensors.ts';

test.each([0.01, 0.03, 0.1, 0.3])(
  'at a density of %d independent entries take hardly more than their entropy',
  (density) => {
    const { codes, context } = independentTensor(seededRandom(density), [1000, 400], 8, density);
    for (const coder of [riceCoder, huffmanCoder]) {
      expect(coder.encode(codes, context).length).toBeLessThan(1.02 * entropyBytes(codes) + 30);
    }
  },
);

test('Huffman coding approaches the entropy of gaps and indices, which is lower for clustered weights', () => {
  const { codes, context } = imageWeights(seededRandom('gaps'), 28, 300, 8, 0.03);
  const { gaps, places } = survivorsOf(codes);
  // A gap's three leading bits are coded, and the others are stored raw.
  const others = gaps.map((gap) => Math.max(0, 29 - Math.clz32(gap)));
  const classes = Uint8Array.from(gaps, (gap, i) => 4 * others[i]! + (gap >>> others[i]!));
  const plainBytes = others.reduce((sum, bits) => sum + bits, 0) / 8;
  const bound = entropyBytes(classes) + plainBytes + entropyBytes(places);
  const huffman = huffmanCoder.encode(codes, context).length;
  expect(huffman).toBeLessThan(1.02 * bound + 30);
  expect(huffman).toBeLessThan(entropyBytes(codes));
  expect(riceCoder.encode(codes, context).length).toBeLessThan(huffman);
});
