import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { nearest } from '../../../src/compression/quantizers/quantizer.ts';
import { roundTo } from '../../../src/kernels/elementwise.ts';
import { fromHalves, toHalves } from '../../../src/kernels/halves.ts';
import { type Groups, measureGroups, roundToCodebook, roundToGrid } from '../../../src/kernels/levels.ts';
import {
  applyMask,
  countZeros,
  dropPrunedSteps,
  keepFrom,
  keepTwoOfFour,
  toScores,
} from '../../../src/kernels/masks.ts';
import { withBuild } from '../../../src/kernels/workspace.ts';
import { seededRandom } from '../../../src/support/random.ts';

/** Quarters give ties, and zeros of both signs. */
function weightsOf(length: number, seed: number): Float32Array {
  const random = seededRandom(seed);
  return Float32Array.from({ length }, () => Math.round(8 * random.normal()) / 4);
}

/** It begins at an odd address, as a part of a tensor's mask may. */
function maskOf(length: number, seed: number): Uint8Array {
  const random = seededRandom(seed + 1);
  return Uint8Array.from({ length: length + 1 }, () => random.below(2)).subarray(1);
}

const groupOf = (at: number, { size, stride }: Groups) => Math.floor(at / (size * stride)) * stride + (at % stride);

/** The longest takes several calls in WebAssembly. */
const lengths = fc.constantFrom(1, 37, 131, 70_001);
const groupings = fc.record({ size: fc.constantFrom(1, 3, 32, 100), stride: fc.constantFrom(1, 5, 37) });
const options = { numRuns: 20 };

describe.each(['avx512', 'avx2', 'wasm'] as const)('in the %s build', (build) => {
  const check = <Values>(property: fc.Property<Values>) => withBuild(build, () => fc.assert(property, options));

  test('masks, scores and thresholds follow their formulas', () =>
    check(
      fc.property(lengths, fc.nat(), (length, seed) => {
        const [values, before, mask] = [weightsOf(length, seed), weightsOf(length, seed + 2), maskOf(length, seed)];
        const [masked, scores, steps, kept] = [values.slice(), values.slice(), values.slice(), mask.slice()];
        applyMask(masked, mask);
        toScores(scores, values, mask, 1.25);
        keepFrom(scores, 1.25, kept);
        dropPrunedSteps(steps, values, before, mask);
        expect(countZeros(values)).toBe(values.filter((value) => value === 0).length);
        expect(masked).toEqual(values.map((value, i) => (mask[i] ? value + 0 : 0)));
        expect(scores).toEqual(values.map((value, i) => Math.abs(value) * (mask[i] ? 1.25 : 1)));
        expect(kept).toEqual(mask.map((isKept, i) => +(isKept === 1 || scores[i]! >= 1.25)));
        expect(steps).toEqual(values.map((value, i) => (mask[i] === 0 && before[i] === 0 ? 0 : value)));
      }),
    ));

  test('2:4 sparsity keeps the two highest scores of each block, and the earlier ones of a tie', () =>
    check(
      fc.property(fc.constantFrom(1, 9, 300), fc.constantFrom(1, 9, 37), fc.nat(), (blocks, stride, seed) => {
        const scores = weightsOf(4 * blocks * stride, seed).map(Math.abs);
        const mask = maskOf(scores.length, seed);
        keepTwoOfFour(scores, stride, mask);
        const expected = mask.map((_, at) => {
          const first = at - (Math.floor(at / stride) % 4) * stride;
          const ranked = [0, 1, 2, 3].map((k) => first + k * stride).sort((a, b) => scores[b]! - scores[a]!);
          return +(ranked.indexOf(at) < 2);
        });
        expect(mask).toEqual(expected);
      }),
    ));

  test('a chunk that begins and ends inside groups is measured and rounded with their scales', () =>
    check(
      fc.property(lengths, groupings, fc.nat(5_000), (length, groups, first) => {
        const values = weightsOf(length, first);
        const count = Math.ceil((first + length) / groups.size / groups.stride) * groups.stride;
        const [largest, expected] = [new Float32Array(count), new Float32Array(count)];
        measureGroups(values, first, groups, largest);
        values.forEach((value, i) => {
          const group = groupOf(first + i, groups);
          expected[group] = Math.max(expected[group]!, Math.abs(value));
        });
        expect(largest).toEqual(expected);

        const scales = largest.map((_, group) => [0, 0.5, 0.375][group % 3]!);
        const rounded = values.slice();
        roundToGrid(rounded, first, { groups, scales, limit: 7 });
        const toEven = (steps: number) =>
          Math.round(steps) - +(Math.round(steps) - steps === 0.5 && Math.round(steps) % 2 !== 0);
        const onGrid = (value: number, scale: number) =>
          scale && scale * Math.max(-7, Math.min(7, toEven(value / scale))) + 0;
        expect(rounded).toEqual(values.map((value, i) => onGrid(value, scales[groupOf(first + i, groups)]!)));
      }),
    ));

  test('a value becomes the nearest one of a codebook', () =>
    check(
      fc.property(lengths, fc.uniqueArray(fc.integer({ min: -8, max: 8 }), { minLength: 1 }), (length, levels) => {
        const [values, codebook] = [weightsOf(length, levels.length), Float32Array.from(levels).sort()];
        const expected = values.map((value) => codebook[nearest(codebook, value)]!);
        roundToCodebook(values, codebook);
        expect(values).toEqual(expected);
      }),
    ));

  test.each(['bfloat16', 'float16'] as const)('every %s number is widened exactly, and comes back', (precision) =>
    withBuild(build, () => {
      const halves = new Uint16Array(2 ** 16).map((_, bits) => bits);
      const expected =
        precision === 'float16'
          ? Float32Array.from(new Float16Array(halves.buffer))
          : new Float32Array(Uint32Array.from(halves, (bits) => bits << 16).buffer);
      const [floats, back] = [new Float32Array(halves.length), new Uint16Array(halves.length)];
      fromHalves(floats, halves, precision);
      toHalves(back, floats, precision);
      expect(floats.every((value, i) => Object.is(value, expected[i]))).toBe(true);
      expect(back.every((bits, i) => bits === i || Number.isNaN(floats[i]))).toBe(true);
    }),
  );

  test('narrowing rounds to the nearest value, and overflows to infinity', () =>
    check(
      fc.property(fc.float32Array({ noNaN: true, minLength: 40 }), fc.nat(), (extremes, seed) => {
        const values = Float32Array.of(...extremes, ...weightsOf(99, seed).map((each, k) => each * 1.37 ** (40 - k)));
        const [halves, floats, rounded] = [new Uint16Array(values.length), values.slice(), values.slice()];
        toHalves(halves, values, 'float16');
        expect(halves).toEqual(new Uint16Array(Float16Array.from(values).buffer));
        toHalves(halves, values, 'bfloat16');
        fromHalves(floats, halves, 'bfloat16');
        roundTo('bfloat16', rounded);
        expect(floats).toEqual(rounded);
      }),
    ));
});
