import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { nearest } from '../../src/compression/quantizers/quantizer.ts';
import { quantizers } from '../../src/compression/quantizers/quantizers.ts';
import { seededRandom } from '../../src/support/random.ts';

const values = fc.float32Array({ minLength: 1, maxLength: 100, min: -100, max: 100, noNaN: true });

function errorOf(all: Float32Array, codebook: Float32Array): number {
  return all.reduce((sum, value) => sum + (codebook[nearest(codebook, value)]! - value) ** 2, 0);
}

describe.each([...quantizers])('quantizer %s', (_name, quantizer) => {
  test('returns distinct ascending values, no more than requested', async () => {
    await fc.assert(
      fc.property(values, fc.integer({ min: 1, max: 255 }), (all, levels) => {
        const codebook = quantizer.codebook(all, levels);
        expect(codebook.length).toBeGreaterThan(0);
        expect(codebook.length).toBeLessThanOrEqual(levels);
        for (let k = 1; k < codebook.length; k++) expect(codebook[k]!).toBeGreaterThan(codebook[k - 1]!);
      }),
    );
  });

  test('returns distinct values even for numbers near the smallest float32', () => {
    const codebook = quantizer.codebook(Float32Array.of(2 ** -149), 11);
    expect([...codebook]).toEqual([...new Set(codebook)].sort((one, other) => one - other));
  });

  test('does not modify its argument', () => {
    const all = Float32Array.of(3, 1, 2);
    quantizer.codebook(all, 2);
    expect([...all]).toEqual([3, 1, 2]);
  });

  test('has no larger error with more values', () => {
    const random = seededRandom(5);
    const all = Float32Array.from({ length: 2_000 }, () => random.normal());
    const errors = [3, 9, 65].map((levels) => errorOf(all, quantizer.codebook(all, levels)));
    expect(errors[1]!).toBeLessThanOrEqual(errors[0]!);
    expect(errors[2]!).toBeLessThanOrEqual(errors[1]!);
  });
});

describe('closed-form levels', () => {
  const codebookOf = (name: string, values: readonly number[]) => [
    ...quantizers.get(name)!.codebook(Float32Array.from(values), 8),
  ];

  test('are the mean magnitude with both signs, for binary weights', () => {
    expect(codebookOf('binary', [1, -2, 3, -6])).toEqual([-3, 3]);
  });

  test('are zero and the mean of what is above 0.7 mean magnitudes, for ternary ones', () => {
    // The mean is 2.5, so 1 and -1.5 become 0.
    expect(codebookOf('ternary', [1, -1.5, 2.5, 5])).toEqual([-3.75, 0, 3.75]);
  });

  test('are exact powers of two, for power-of-two weights', () => {
    expect(codebookOf('powers-of-two', [0.9, -0.3])).toEqual([-1, -0.5, -0.25, -0.125, 0.125, 0.25, 0.5, 1]);
  });
});

test('finds the nearest level', async () => {
  await fc.assert(
    fc.property(values, fc.float({ min: -120, max: 120, noNaN: true }), (all, value) => {
      const codebook = Float32Array.from(new Set(all.map((each) => each + 0))).sort();
      const chosen = Math.abs(codebook[nearest(codebook, value)]! - value);
      expect(chosen).toBeCloseTo(Math.min(...codebook.map((each) => Math.abs(each - value))), 4);
    }),
  );
});
