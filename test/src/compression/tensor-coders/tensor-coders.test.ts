import { expect, test } from 'vitest';
import { bestCode } from '../../../../src/compression/tensor-coders/tensor-coders.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { independentTensor } from '../../../support/coded-tensors.ts';

const random = seededRandom('coders');

test('a large tensor takes a fast coder, unless a slow one is clearly shorter', () => {
  const { codes, context } = independentTensor(random, [1024, 256], 16, 0.1);
  expect(['rice', 'huffman']).toContain(bestCode(codes, context).coder.name);
  const withEmptyColumns = codes.map((code, at) => (at % 4 === 0 ? code : 0));
  expect(['scales', 'context']).toContain(bestCode(withEmptyColumns, context).coder.name);
});
