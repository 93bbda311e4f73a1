import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { seededRandom } from '../../src/support/random.ts';
import { pruners } from '../../trainer/compression/pruners/pruners.ts';

const scales = fc.array(fc.constantFrom(1e-3, 0.1, 30), { minLength: 1, maxLength: 4 });
const kernels = fc.record({ scales, seed: fc.nat() }).map(({ scales, seed }) =>
  scales.map((scale, k) => {
    const random = seededRandom(seed).fork(k);
    return Float32Array.from({ length: 500 }, () => scale * random.normal());
  }),
);

/** Measures how much of a weight matrix a threshold keeps. */
function keptOf(values: Float32Array, threshold: number): number {
  return values.filter((value) => Math.abs(value) >= threshold).length;
}

describe.each([...pruners])('pruner %s', (_name, pruner) => {
  test('keeps about the requested fraction, and part of every weight matrix', async () => {
    await fc.assert(
      fc.property(kernels, fc.double({ min: 0.01, max: 1, noNaN: true }), (tensors, density) => {
        const thresholds = pruner.thresholds(tensors, density);
        const kept = tensors.map((tensor, k) => keptOf(tensor, thresholds[k]!));
        const wanted = density * tensors.reduce((sum, { length }) => sum + length, 0);
        expect(Math.min(...kept)).toBeGreaterThan(0);
        const sum = kept.reduce((total, count) => total + count, 0);
        // Similar entries in one bin are kept or pruned together, and the largest entry of each matrix is always kept.
        expect(Math.abs(sum - wanted)).toBeLessThanOrEqual(0.05 * wanted + 12 * tensors.length);
      }),
    );
  });

  test('keeps everything at density 1, and never keeps less at a higher density', async () => {
    await fc.assert(
      fc.property(kernels, fc.double({ min: 0.05, max: 0.9, noNaN: true }), (tensors, density) => {
        const [lower, higher, all] = [density, density + 0.1, 1].map((each) => pruner.thresholds(tensors, each));
        for (const [k, tensor] of tensors.entries()) {
          expect(keptOf(tensor, higher![k]!)).toBeGreaterThanOrEqual(keptOf(tensor, lower![k]!));
          expect(keptOf(tensor, all![k]!)).toBe(tensor.filter((value) => value !== 0).length);
        }
      }),
      { numRuns: 30 },
    );
  });

  test('handles an all-zero weight matrix', () => {
    const [, threshold] = pruner.thresholds([new Float32Array(10), Float32Array.of(3, -2, 1, 0.5)], 1 / 7);
    expect(keptOf(Float32Array.of(3, -2, 1, 0.5), threshold!)).toBeGreaterThanOrEqual(1);
  });
});
