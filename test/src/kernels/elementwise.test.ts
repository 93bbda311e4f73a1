import { expect, test } from 'vitest';
import {
  addScaled,
  addWhereNonzero,
  fadeAndAdd,
  l1Distance,
  l1Norm,
  sumOfSquares,
} from '../../../src/kernels/elementwise.ts';
import { withBuild } from '../../../src/kernels/workspace.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { adamStep, momentumStep } from '../../../trainer/optimizers/steps.ts';

const random = seededRandom('elementwise');
const [a, b] = [0, 1].map(() => Float32Array.from({ length: 70_003 }, () => random.normal())) as [
  Float32Array,
  Float32Array,
];
const integers = Int32Array.from(b, (value) => 1000 * value);

test.each(['avx512', 'avx2', 'wasm'] as const)('%s agrees with JavaScript', (build) =>
  withBuild(build, () => {
    const sum = a.slice();
    addScaled(sum, b, -0.3);
    expect(sum).toEqual(a.map((value, i) => value + -0.3 * b[i]!));
    const faded = a.slice();
    fadeAndAdd(faded, b, 0.9, 0.2);
    expect(faded).toEqual(a.map((value, i) => value * 0.9 + b[i]! * 0.2));
    const masked = a.map((value) => Math.max(0, value));
    const expected = masked.map((value, i) => value && value + b[i]! / 0.7);
    addWhereNonzero(masked, b, 0.7);
    expect(masked).toEqual(expected);
    expect(sumOfSquares(a)).toBeCloseTo(
      a.reduce((total, value) => total + value ** 2, 0),
      6,
    );
    expect(sumOfSquares(integers)).toBe(integers.reduce((total, value) => total + value ** 2, 0));
    expect(l1Norm(a)).toBeCloseTo(
      a.reduce((total, value) => total + Math.abs(value), 0),
      6,
    );
    const distance = a.reduce((total, value, i) => total + Math.abs(value - integers[i]! * 1e-3), 0);
    expect(l1Distance(a, integers, 1e-3)).toBeCloseTo(distance, 6);
  }),
);

test.each(['avx512', 'avx2', 'wasm'] as const)(
  'the optimizer steps of %s give the same bits as those of a pruned model',
  (build) =>
    withBuild(build, () => {
      const stepped = (places: Uint32Array | null) => {
        const [into, mean, square] = [a.slice(), b.slice(), a.map(Math.abs)];
        momentumStep(into, { velocity: mean, gradient: a }, { momentum: 0.9, rate: 0.03 }, places);
        const numbers = { clip: 0.8, beta1: 0.9, beta2: 0.99, rate: 0.01, root: 1.3, epsilon: 1e-8, decay: 1e-3 };
        adamStep(into, { mean, square, gradient: b, weights: a }, numbers, places);
        return [into, mean, square];
      };
      expect(stepped(null)).toEqual(stepped(Uint32Array.from(a.keys())));
    }),
);
