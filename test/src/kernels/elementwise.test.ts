import { expect, test } from 'vitest';
import { addScaled, l1Distance, l1Norm } from '../../../src/kernels/elementwise.ts';
import { withBuild } from '../../../src/kernels/workspace.ts';
import { seededRandom } from '../../../src/support/random.ts';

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
    expect(l1Norm(a)).toBeCloseTo(
      a.reduce((total, value) => total + Math.abs(value), 0),
      6,
    );
    const distance = a.reduce((total, value, i) => total + Math.abs(value - integers[i]! * 1e-3), 0);
    expect(l1Distance(a, integers, 1e-3)).toBeCloseTo(distance, 6);
  }),
);
