import assert from 'node:assert/strict';
import { tensorCoders } from '../../../src/compression/tensor-coders/tensor-coders.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { type CodedCase, imageWeights, independentTensor, sizeOf } from '../../support/coded-tensors.ts';
import type { FuzzTarget } from '../fuzz.ts';
import { mutatedBytes, pick, randomBytes } from '../mutations.ts';

const random = seededRandom('tensor-codes');
const tensors: readonly CodedCase[] = [
  independentTensor(random, [40], 16, 1),
  independentTensor(random, [30, 10], 1, 0.05),
  independentTensor(random, [3, 3, 4, 8], 255, 0.4),
  independentTensor(random, [5, 0], 4, 0.5),
  imageWeights(random, 8, 12, 8, 0.1),
];
const samples = tensorCoders.map((coder) => {
  const encoded = tensors.map(({ codes, context }) => coder.encode(codes, context));
  return { coder, encoded };
});

/** Tensors of a small replica in each of their codes: sound ones, changed ones, those of other tensors, and noise. */
export const tensorCodes: FuzzTarget = {
  name: 'tensor-codes',
  perMille: 60,
  codes: ['MESSAGE_INVALID'],
  attempt(random) {
    const { coder, encoded } = pick(random, samples);
    const at = random.below(tensors.length);
    const { context } = random.below(8) === 0 ? pick(random, tensors) : tensors[at]!;
    const bytes = random.below(8) === 0 ? randomBytes(random, 60) : mutatedBytes(random, encoded[at]!, encoded);
    const codes = coder.decode(bytes, context);
    assert.equal(codes.length, sizeOf(context.shape));
    assert.ok(codes.every((code) => code <= context.levels));
    // What was read is a tensor like any other.
    assert.deepEqual(coder.decode(coder.encode(codes, context), context), codes);
  },
};
