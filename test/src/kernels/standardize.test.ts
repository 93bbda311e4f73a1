import { expect, test } from 'vitest';
import { nonnegativeMaximum, Standardizer } from '../../../src/kernels/standardize.ts';
import { withBuild } from '../../../src/kernels/workspace.ts';
import { writeNumbers } from '../../../trainer/data/arrays/numbers-preparation.ts';

const BUILDS = ['avx512', 'avx2', 'wasm'] as const;
/** WebAssembly takes this many values in two strips. */
const SIZE = 2 ** 15 + 75;

test.each(BUILDS)('%s standardizes to the bits of training, and counts outliers', async (build) => {
  const input = { kind: 'numbers' as const, shape: [SIZE], mean: [40.1, 30, 50], deviation: [29.7] };
  const ordinary = Array.from({ length: SIZE }, (_, at) => (at * 1.37) % 100);
  const unusual = ordinary
    .with(3, Number.NaN)
    .with(40, -Infinity)
    .with(SIZE - 1, 1e4);
  for (const [sample, outliers] of [
    [Uint8Array.from(ordinary), 0],
    [Float32Array.from(unusual), 3],
    [Float64Array.from(unusual), 3],
  ] as const) {
    const [actual, expected] = [new Float32Array(SIZE + 2), new Float32Array(SIZE + 2)];
    writeNumbers(sample, 0, input, expected, 1);
    const standardizer = new Standardizer(SIZE, input.mean, input.deviation);
    expect(await withBuild(build, () => standardizer.write(sample, actual, 1, 10))).toBe(outliers);
    expect(actual.findIndex((value, at) => value !== expected[at])).toBe(-1);
  }
});

test.each(BUILDS)('%s finds the maximum, or a value that is negative or NaN', async (build) => {
  const values = Array.from({ length: SIZE }, (_, at) => at % 50).with(0, -0);
  for (const Numbers of [Float32Array, Float64Array]) {
    const maximumOf = (given: number[]) => withBuild(build, () => nonnegativeMaximum(new Numbers(given)));
    expect(await maximumOf(values)).toBe(49);
    for (const value of [-0.5, Number.NaN, Infinity]) expect(await maximumOf(values.with(70, value))).toBe(value);
  }
});
