import { expect, test } from 'vitest';
import { codeTensor, contextCoder } from '../../../../src/compression/tensor-coders/context.ts';
import { contextWillLose } from '../../../../src/compression/tensor-coders/context-trial.ts';
import { scalesCoder } from '../../../../src/compression/tensor-coders/scales.ts';
import { statisticsOf } from '../../../../src/compression/tensor-coders/tensor-statistics.ts';
import { type BitCoder, PROBABILITY_SCALE } from '../../../../src/entropy-coding/range-coder.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { type CodedCase, entropyBytes, imageWeights, independentTensor } from '../../../support/coded-tensors.ts';

const random = seededRandom('context');
const kernel = imageWeights(random, 28, 100, 8, 0.04);
const plain = independentTensor(random, [300, 100], 8, 0.06);

/** Returns the information content of the codes under the coder's own model, in bytes. */
function informationOf({ codes, context }: CodedCase): number {
  let bits = 0;
  const counter: BitCoder = {
    code(bit, probability) {
      bits -= Math.log2((bit === 1 ? probability : PROBABILITY_SCALE - probability) / PROBABILITY_SCALE);
      return bit;
    },
    codePlain(value, count) {
      bits += count;
      return value;
    },
  };
  codeTensor(counter, codes.slice(), context, statisticsOf(codes, context));
  return bits / 8;
}

test('the output size matches the information content under the model', () => {
  for (const tensor of [kernel, plain]) {
    const bytes = contextCoder.encode(tensor.codes, tensor.context).length;
    expect(bytes).toBeLessThan(1.001 * informationOf(tensor) + 2);
  }
});

test('spatially smooth weights compress well, and independent weights have little overhead', () => {
  expect(contextCoder.encode(kernel.codes, kernel.context).length).toBeLessThan(0.85 * entropyBytes(kernel.codes));
  expect(contextCoder.encode(plain.codes, plain.context).length).toBeLessThan(1.02 * entropyBytes(plain.codes) + 8);
});

test('the statistics detect the image size and the position of zero', () => {
  expect(statisticsOf(kernel.codes, kernel.context)).toMatchObject({ side: 28, negatives: 4 });
  expect(statisticsOf(plain.codes, plain.context).side).toBe(0);
});

test('counts do not overflow with many columns', () => {
  const wide = independentTensor(random, [1, 200_000], 1, 0.9);
  const bytes = contextCoder.encode(wide.codes, wide.context);
  expect(bytes.length).toBeLessThan(1.01 * entropyBytes(wide.codes));
  // Comparing by value would take most of the time.
  expect(Buffer.compare(contextCoder.decode(bytes, wide.context), wide.codes)).toBe(0);
});

test('a large tensor skips this coder only if it would lose', () => {
  const { codes, context } = independentTensor(random, [1021, 260], 8, 1);
  for (const spread of [0, 1]) {
    // This coder models the density of each row more finely.
    const densities = Array.from({ length: 1021 }, () => 0.1 * Math.exp(spread * random.normal()));
    const pruned = codes.map((code, at) => (random.uniform() < densities[Math.floor(at / 260)]! ? code : 0));
    const loses = contextCoder.encode(pruned, context).length > scalesCoder.encode(pruned, context).length;
    expect([loses, contextWillLose(pruned, context)]).toEqual([spread === 0, spread === 0]);
  }
});
