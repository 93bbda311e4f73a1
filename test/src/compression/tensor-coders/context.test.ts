import { expect, test } from 'vitest';
import { codeTensor, contextCoder } from '../../../../src/compression/tensor-coders/context.ts';
import { survey } from '../../../../src/compression/tensor-coders/tensor-statistics.ts';
import { type BitCoder, CERTAIN } from '../../../../src/entropy-coding/range-coder.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { type CodedCase, entropyBytes, independentTensor, pictureKernel } from '../../../support/coded-tensors.ts';

const random = seededRandom('context');
const kernel = pictureKernel(random, 28, 100, 8, 0.04);
const plain = independentTensor(random, [300, 100], 8, 0.06);

/** Bytes that the model's own predictions say the codes are worth. */
function informationOf({ codes, context }: CodedCase): number {
  let bits = 0;
  const counter: BitCoder = {
    code(bit, probability) {
      bits -= Math.log2((bit === 1 ? probability : CERTAIN - probability) / CERTAIN);
      return bit;
    },
    codePlain(value, count) {
      bits += count;
      return value;
    },
  };
  codeTensor(counter, codes.slice(), context, survey(codes, context));
  return bits / 8;
}

test('bytes are as many as the information by its own predictions', () => {
  for (const tensor of [kernel, plain]) {
    const bytes = contextCoder.encode(tensor.codes, tensor.context).length;
    expect(bytes).toBeLessThan(1.001 * informationOf(tensor) + 2);
  }
});

test('a picture kernel takes much less than independent entries would, and independent ones hardly more', () => {
  expect(contextCoder.encode(kernel.codes, kernel.context).length).toBeLessThan(0.85 * entropyBytes(kernel.codes));
  expect(contextCoder.encode(plain.codes, plain.context).length).toBeLessThan(1.02 * entropyBytes(plain.codes) + 8);
});

test('the survey finds the picture and where zero lies', () => {
  expect(survey(kernel.codes, kernel.context)).toMatchObject({ side: 28, negatives: 4 });
  expect(survey(plain.codes, plain.context).side).toBe(0);
});

test('rows of many columns keep their statistics in bounds', () => {
  const wide = independentTensor(random, [1, 200_000], 1, 0.9);
  const bytes = contextCoder.encode(wide.codes, wide.context);
  expect(bytes.length).toBeLessThan(1.01 * entropyBytes(wide.codes));
  // Comparing by value would take most of the time.
  expect(Buffer.compare(contextCoder.decode(bytes, wide.context), wide.codes)).toBe(0);
});
