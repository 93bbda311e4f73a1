import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { SOURCE_HASH } from '../../../src/compute/simd/module.ts';
import { gather, nextWeights, roundTo, syncWeights, takeSteps } from '../../../src/compute/simd/simd.ts';
import { TILE } from '../../../src/compute/simd/tiles.ts';
import { LinearHash } from '../../../src/sum/fingerprint.ts';
import { seededRandom } from '../../../src/support/random.ts';

/** Rounds to `digits` significant bits with ties to even, and to a spacing of at least 2^`minExponent`. */
function reference(value: number, digits: number, minExponent: number): number {
  const spacing = 2 ** Math.max(minExponent, Math.floor(Math.log2(Math.abs(value))) - digits + 1);
  const scaled = value / spacing;
  const isTie = Math.abs(scaled % 1) === 0.5;
  return (isTie ? 2 * Math.round(scaled / 2) : Math.round(scaled)) * spacing;
}

const ties = fc
  .tuple(fc.integer({ min: -4096, max: 4096 }), fc.integer({ min: -30, max: 3 }))
  .map(([n, e]) => n * 2 ** e);

test.each([
  ['bfloat16', 8, -133],
  ['float16', 11, -24],
] as const)('rounds to the nearest %s, with ties to even', (precision, digits, minExponent) => {
  const property = fc.property(fc.oneof(ties, fc.float({ min: -60_000, max: 60_000, noNaN: true })), (value) => {
    const values = Float32Array.of(1, value).subarray(1);
    roundTo(precision, values);
    expect(values[0]! + 0).toBe(reference(value, digits, minExponent) + 0);
  });
  fc.assert(property, { numRuns: 2000 });
});

test('the inlined module was built from the current source', () => {
  const read = (name: string) => readFileSync(new URL(`../../../src/compute/simd/${name}`, import.meta.url));
  expect(createHash('sha256').update(read('kernels.c')).update(read('dead-zone.c')).digest('hex')).toBe(SOURCE_HASH);
});

const LENGTHS = [1, 63, TILE, 2 * TILE + 5];
const random = seededRandom('simd');
const normals = (length: number) => new Float32Array(length).map(() => random.normal());
const integers = (length: number) => new Int32Array(length).map(() => random.below(2 ** 20) - 2 ** 19);

test.each(LENGTHS)('one pass over %i weights equals two passes, and both follow the formula', (length) => {
  const [weights, start, handedOut, residual] = [normals(length), normals(length), normals(length), normals(length)];
  const sum = integers(length);
  const unit = 2 ** -24;
  const one = { handedOut: handedOut.slice(), residual: residual.slice() };
  const two = { handedOut: handedOut.slice(), residual: residual.slice() };
  const factors = { factor: 0.5, unit, lookahead: { residual: 3, steps: 2 } };
  expect(syncWeights(one.handedOut, { weights, start, sum, residual: one.residual }, factors)).toBe(true);
  expect(takeSteps(two.residual, two.handedOut, weights, 0.5)).toBe(true);
  nextWeights(two.handedOut, { start, sum, residual: two.residual }, unit, factors.lookahead);
  expect(one).toEqual(two);
  const expected = (i: number) => start[i]! + sum[i]! * unit + 3 * residual[i]! + 3.5 * (weights[i]! - handedOut[i]!);
  expect(one.handedOut.every((value, i) => Math.abs(value - expected(i)) < 1e-5)).toBe(true);
  weights[length - 1] = Number.NaN;
  expect(takeSteps(two.residual, two.handedOut, weights, 0.5)).toBe(false);
  expect(syncWeights(one.handedOut, { weights, start, sum, residual: one.residual }, factors)).toBe(false);
});

test.each(LENGTHS)('gathers the large entries among %i', (length) => {
  const values = normals(length);
  const positions = new Uint32Array(length);
  const found = positions.subarray(0, gather(values, 0.5, 7, positions));
  expect([...found]).toEqual([...values.keys()].filter((i) => Math.abs(values[i]!) >= 0.5).map((i) => i + 7));
});

test.each([0, 2 ** 20 - 100, 2 ** 31 - 20_000, 2 ** 33 - 100])(
  'hashes a dense delta at offset %i like a sparse one',
  (offset) => {
    const hash = new LinearHash(3);
    const values = integers(TILE + 3);
    const inSlice = offset % 2 ** 30;
    const sparse = { positions: Uint32Array.from(values, (_, i) => inSlice + i), offset: offset - inSlice, values };
    expect(hash.ofDelta({ positions: null, offset, values })).toEqual(hash.ofDelta(sparse));
  },
);
