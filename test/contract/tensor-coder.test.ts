import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { MAX_LEVELS } from '../../src/compression/coded-tensor.ts';
import type { TensorCoder, TensorContext } from '../../src/compression/tensor-coders/tensor-coder.ts';
import { tensorCoder, tensorCoders } from '../../src/compression/tensor-coders/tensor-coders.ts';
import { isFailure } from '../../src/support/errors.ts';
import { seededRandom } from '../../src/support/random.ts';
import { type CodedCase, imageWeights, independentTensor, sizeOf } from '../support/coded-tensors.ts';

/**
 * Shapes of biases, dense weight matrices with and without an image input, convolution kernels and degenerate tensors.
 */
const shapes = fc.oneof(
  fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1, maxLength: 2 }),
  fc.tuple(fc.constantFrom(16, 49, 50, 64), fc.integer({ min: 1, max: 30 })),
  fc.tuple(
    fc.constantFrom(3, 5),
    fc.constantFrom(3, 5),
    fc.integer({ min: 1, max: 4 }),
    fc.integer({ min: 1, max: 8 }),
  ),
  fc.constantFrom([], [0], [1], [300], [0, 3], [3, 0]),
);

const cases: fc.Arbitrary<CodedCase> = fc
  .record({
    shape: shapes,
    levels: fc.oneof(fc.constantFrom(1, 2, 4, 8, 16, MAX_LEVELS), fc.integer({ min: 1, max: MAX_LEVELS })),
    density: fc.oneof(fc.constantFrom(0, 0.01, 0.05, 1), fc.double({ min: 0, max: 1, noNaN: true })),
    seed: fc.nat(),
  })
  .map(({ shape, levels, density, seed }) => independentTensor(seededRandom(seed), shape, levels, density));

/** Returns the decoded tensor, or null if the coder rejects the bytes. Any other error fails the test. */
function decodeOrRefuse(coder: TensorCoder, bytes: Uint8Array, context: TensorContext): Uint8Array | null {
  try {
    return coder.decode(bytes, context);
  } catch (error) {
    if (isFailure(error, 'MESSAGE_INVALID')) return null;
    throw error;
  }
}

function expectSound(codes: Uint8Array, { shape, levels }: TensorContext): void {
  expect(codes.length).toBe(sizeOf(shape));
  expect(codes.every((code) => code <= levels)).toBe(true);
}

describe.each(tensorCoders.map((coder) => [coder.name, coder] as const))('the tensor coder %s', (_name, coder) => {
  test('round-trips every code', async () => {
    await fc.assert(
      fc.property(cases, ({ codes, context }) => {
        const given = codes.slice();
        const bytes = coder.encode(codes, context);
        expect(codes).toEqual(given);
        expect(coder.decode(bytes, context)).toEqual(given);
      }),
      { numRuns: 200 },
    );
  });

  test('round-trips a weight matrix of realistic size', () => {
    const { codes, context } = imageWeights(seededRandom('kernel'), 28, 100, 8, 0.03);
    expect(coder.decode(coder.encode(codes, context), context)).toEqual(codes);
  });

  test('uses a few bytes if everything is pruned, and only the values if nothing is', () => {
    const context = { shape: [784, 100], levels: 8 };
    expect(coder.encode(new Uint8Array(78_400), context).length).toBeLessThanOrEqual(4);
    const biases = independentTensor(seededRandom('biases'), [400], 16, 1);
    expect(coder.encode(biases.codes, biases.context).length).toBeLessThan(1.1 * 200);
  });

  test('decodes at any buffer offset', () => {
    const { codes, context } = independentTensor(seededRandom('offset'), [30, 20], 5, 0.3);
    const bytes = coder.encode(codes, context);
    const shifted = new Uint8Array(bytes.length + 6);
    shifted.set(bytes, 3);
    expect(coder.decode(shifted.subarray(3, 3 + bytes.length), context)).toEqual(codes);
  });

  test('mutated bytes decode to valid codes or throw MESSAGE_INVALID', async () => {
    const mutation = fc.record({
      at: fc.nat(),
      xor: fc.integer({ min: 1, max: 255 }),
      cut: fc.constantFrom(0, 0, 1, 3),
      extra: fc.constantFrom(0, 0, 1, 9),
    });
    await fc.assert(
      fc.property(cases, fc.array(mutation, { maxLength: 3 }), ({ codes, context }, mutations) => {
        let bytes = coder.encode(codes, context);
        for (const { at, xor, cut, extra } of mutations) {
          const longer = new Uint8Array(Math.max(0, bytes.length - cut) + extra);
          longer.set(bytes.subarray(0, longer.length));
          bytes = longer;
          if (bytes.length > 0) bytes[at % bytes.length]! ^= xor;
        }
        const decoded = decodeOrRefuse(coder, bytes, context);
        if (decoded !== null) expectSound(decoded, context);
      }),
      { numRuns: 500 },
    );
  });

  test('trailing bytes are rejected', async () => {
    await fc.assert(
      fc.property(cases, fc.integer({ min: 0, max: 255 }), ({ codes, context }, last) => {
        const bytes = coder.encode(codes, context);
        // Arithmetic coding has almost no invalid inputs, so a nonzero trailing byte may decode to another tensor.
        const surplus = last === 0 ? 1 : 16 + 4 * codes.length;
        const longer = new Uint8Array(bytes.length + surplus).fill(last);
        longer.set(bytes);
        expect(decodeOrRefuse(coder, longer, context)).toBeNull();
      }),
    );
  });

  test('unpruned entries with an empty codebook are rejected', () => {
    const { codes, context } = independentTensor(seededRandom('levels'), [30, 20], 5, 0.3);
    expect(decodeOrRefuse(coder, coder.encode(codes, context), { ...context, levels: 0 })).toBeNull();
  });
});

test('every coder has a unique number, and an unknown number is rejected', () => {
  expect(new Set(tensorCoders.map((coder) => coder.id)).size).toBe(tensorCoders.length);
  for (const coder of tensorCoders) expect(tensorCoder(coder.id)).toBe(coder);
  expect(() => tensorCoder(0)).toThrow(expect.objectContaining({ code: 'MESSAGE_INVALID' }));
});
