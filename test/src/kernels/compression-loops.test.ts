import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { nearest } from '../../../src/compression/quantizers/quantizer.ts';
import { addSigns, averageSquares } from '../../../src/kernels/elementwise.ts';
import { addOuterProducts, addScaledColumns, columnSquares } from '../../../src/kernels/matrices.ts';
import { copyAt, writeNearest } from '../../../src/kernels/unpruned.ts';
import { withBuild } from '../../../src/kernels/workspace.ts';
import { seededRandom } from '../../../src/support/random.ts';

/** Not a multiple of any SIMD width. */
const COLUMNS = 37;
const small = { minLength: 3 * COLUMNS, maxLength: 3 * COLUMNS };
/** Halves hit the midpoints of a codebook. The last kind includes infinities, NaN and subnormal numbers. */
const floats = fc.oneof(
  fc.int32Array(small).map((values) => Float32Array.from(values, (value) => value / 2 ** 31)),
  fc.int8Array(small).map((values) => Float32Array.from(values, (value) => value / 2)),
  fc.float32Array(small),
);
const factors = fc.constantFrom(1, 2 ** -24, -(2 ** -24), 0.1, 3e-5);
const codebooks = fc
  .uniqueArray(fc.integer({ min: -60, max: 60 }), { minLength: 1, maxLength: 40, size: 'max' })
  .map((values) => Float32Array.from(values).sort());

const random = seededRandom('compression loops');
/** These take several calls in WebAssembly. */
const long = () => new Float32Array(2001 * COLUMNS).map(() => random.normal());
const someOf = (values: Float32Array) => Uint32Array.from(values.keys()).filter((i) => i % 7 < 3 || i % 11 === 0);

type Operands = [into: Float32Array, values: Float32Array, factor: number, codebook: Float32Array];

/** Each case runs a kernel, and returns its result and that of the same formula in JavaScript. */
const cases: Readonly<Record<string, (...operands: Operands) => [Iterable<number>, Iterable<number>]>> = {
  addSigns(into, values, factor) {
    const expected = into.map((value, i) => value + factor * Math.sign(values[i]!));
    addSigns(into, values, factor);
    return [into, expected];
  },
  averageSquares(means, values, weight) {
    const expected = means.map((mean, i) => mean + weight * (values[i]! ** 2 - mean));
    averageSquares(means, values, weight);
    return [means, expected];
  },
  columnSquares(_, matrix) {
    const expected = new Float64Array(COLUMNS);
    for (const [i, value] of matrix.entries()) expected[i % COLUMNS]! += value ** 2;
    return [columnSquares(matrix, COLUMNS), expected];
  },
  addScaledColumns(into, matrix, factor) {
    const factors = new Float64Array(COLUMNS).map((_, column) => (factor * column) / 3);
    const expected = into.map((value, i) => value + factors[i % COLUMNS]! * matrix[i]!);
    addScaledColumns(into, matrix, factors);
    return [into, expected];
  },
  addOuterProducts(_, matrix, factor) {
    const sums = new Float64Array(COLUMNS ** 2).fill(factor);
    const expected = sums.slice();
    for (const [at, value] of matrix.entries()) {
      const i = at % COLUMNS;
      if (value !== 0) for (let j = 0; j <= i; j++) expected[i * COLUMNS + j]! += value * matrix[at - i + j]!;
    }
    addOuterProducts(sums, matrix, COLUMNS);
    return [sums, expected];
  },
  copyAt(into, values) {
    const expected = into.slice();
    for (const i of someOf(values)) expected[i] = values[i]!;
    copyAt(into, values, someOf(values));
    return [into, expected];
  },
  writeNearest(into, values, _, codebook) {
    const expected = into.slice();
    for (const i of someOf(values)) expected[i] = codebook[nearest(codebook, values[i]!)]!;
    const positions = someOf(values).map((i) => i + 500);
    writeNearest(into, values, codebook, positions, 500);
    return [into, expected];
  },
};

describe.each(['avx512', 'avx2', 'wasm'] as const)('%s', (build) => {
  test.each(Object.entries(cases))('%s matches JavaScript bit for bit', (_, compute) =>
    withBuild(build, async () => {
      const property = fc.property(floats, floats, factors, codebooks, (into, values, factor, codebook) => {
        const [actual, expected] = compute(into.slice(), values, factor, codebook);
        expect([...actual]).toEqual([...expected]);
      });
      await fc.assert(property, { examples: [[long(), long(), 0.1, Float32Array.of(-1, -0.25, 0.5)]] });
    }),
  );

  test('the kernels stay within their arrays', () =>
    withBuild(build, () => {
      const [into, ones] = [new Float32Array(4), new Float32Array(4).fill(1)];
      const short = into.subarray(0, 2);
      expect(() => copyAt(short, ones, Uint32Array.of(1, 2))).toThrow(RangeError);
      expect(() => writeNearest(short, ones, ones, Uint32Array.of(4), 5)).toThrow(RangeError);
      expect(() => addScaledColumns(short, ones, Float64Array.of(1, 1))).toThrow(RangeError);
      expect(() => addOuterProducts(new Float64Array(3), ones, 2)).toThrow(RangeError);
      writeNearest(short, ones, new Float32Array(0), Uint32Array.of(0), 0);
      addSigns(short, ones, 2);
      copyAt(short, ones, Uint32Array.of(1, 3, 1));
      expect([...into]).toEqual([2, 1, 0, 0]);
    }));
});
