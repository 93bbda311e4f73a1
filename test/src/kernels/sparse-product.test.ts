import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { denseWeightsOf, type SparseMatrix, sparseMatrixOf } from '../../../src/kernels/sparse-matrix.ts';
import { sparseProduct, type Windows } from '../../../src/kernels/sparse-product.ts';
import { withBuild } from '../../../src/kernels/workspace.ts';
import { type Random, seededRandom } from '../../../src/support/random.ts';

const BUILDS = ['avx512', 'avx2', 'wasm'] as const;

function normals(length: number, random: Random): Float32Array {
  return new Float32Array(length).map(() => random.normal());
}

/** Each output has a density of its own, and a fifth of them have no weight. */
function unevenWeights(inputs: number, outputs: number, density: number, random: Random): Float32Array {
  const densities = Array.from({ length: outputs }, () => (random.below(5) === 0 ? 0 : 2 * density * random.uniform()));
  return new Float32Array(inputs * outputs).map((_, at) =>
    random.uniform() < densities[at % outputs]! ? random.normal() : 0,
  );
}

function sparseOf(entries: Float32Array, outputs: number): SparseMatrix {
  return sparseMatrixOf({ inputs: entries.length / outputs, outputs, entries }, Infinity)!;
}

/** Sums in float32 in the order of the inputs, as the kernel promises to. */
function reference(x: Float32Array, weights: Float32Array, bias: Float32Array, relu: boolean): Float32Array {
  const outputs = bias.length;
  const inputs = weights.length / outputs;
  const y = new Float32Array((x.length / inputs) * outputs);
  for (let at = 0; at < weights.length; at++) {
    if (weights[at] === 0) continue;
    const [input, output] = [Math.floor(at / outputs), at % outputs];
    for (let row = 0; row < x.length / inputs; row++) {
      y[row * outputs + output]! += Math.fround(weights[at]! * x[row * inputs + input]!);
    }
  }
  return y.map((sum, at) => sum + bias[at % outputs]!).map((value) => (relu && value < 0 ? 0 : value));
}

function firstDifference(actual: Float32Array, expected: Float32Array): number {
  return expected.findIndex((value, at) => !Object.is(value, actual[at]));
}

/** Returns each window of the images as a row. */
function rowsOf(images: Float32Array, windows: Windows): Float32Array {
  const { inHeight, inWidth, inChannels, filterHeight, filterWidth, outHeight, outWidth, padInfo } = windows;
  const rows: number[] = [];
  for (let image = 0; image < images.length / (inHeight * inWidth * inChannels); image++) {
    for (let position = 0; position < outHeight * outWidth; position++) {
      for (let tap = 0; tap < filterHeight * filterWidth; tap++) {
        const row =
          Math.floor(position / outWidth) * windows.strideHeight + Math.floor(tap / filterWidth) - padInfo.top;
        const column = (position % outWidth) * windows.strideWidth + (tap % filterWidth) - padInfo.left;
        const isInside = row >= 0 && row < inHeight && column >= 0 && column < inWidth;
        const first = ((image * inHeight + row) * inWidth + column) * inChannels;
        for (let channel = 0; channel < inChannels; channel++) rows.push(isInside ? images[first + channel]! : 0);
      }
    }
  }
  return Float32Array.from(rows);
}

const upTo = (max: number) => fc.integer({ min: 1, max });

test('every build gives the exact product, for odd shapes and outputs without weights', async () => {
  const shapes = fc.record({
    rows: fc.oneof(upTo(3), upTo(70)),
    inputs: fc.oneof(upTo(40), fc.constantFrom(175, 176, 177, 4224, 4225)),
    outputs: fc.oneof(upTo(20), fc.constantFrom(255, 256, 257)),
    density: fc.constantFrom(0, 0.02, 0.1),
    relu: fc.boolean(),
    seed: fc.nat(),
  });
  const property = fc.property(shapes, async ({ rows, inputs, outputs, density, relu, seed }) => {
    const random = seededRandom(seed);
    const weights = unevenWeights(inputs, outputs, inputs > 40 ? density : 10 * density, random);
    const [x, bias] = [normals(rows * inputs, random), normals(outputs, random)];
    const matrix = sparseOf(weights, outputs);
    expect(firstDifference(denseWeightsOf(matrix), weights)).toBe(-1);
    const expected = reference(x, weights, bias, relu);
    for (const build of BUILDS) {
      const y = new Float32Array(expected.length + 8).fill(7);
      await withBuild(build, () => sparseProduct(y.subarray(0, expected.length), x, matrix, { bias, relu }));
      expect(firstDifference(y, expected), build).toBe(-1);
      expect(y.subarray(expected.length)).toEqual(new Float32Array(8).fill(7));
    }
  });
  await fc.assert(property, { numRuns: 60, seed: 1 });
});

test('every build gives the exact convolution, with strides and padding', async () => {
  const shapes = fc.record({
    inHeight: upTo(6),
    inWidth: upTo(6),
    inChannels: fc.oneof(upTo(9), fc.constant(130)),
    filterHeight: upTo(3),
    filterWidth: upTo(4),
    strideHeight: upTo(2),
    strideWidth: upTo(3),
    padInfo: fc.record({ top: fc.nat(2), left: fc.nat(2) }),
    outHeight: upTo(5),
    outWidth: upTo(5),
  });
  const property = fc.property(shapes, upTo(3), upTo(19), async (windows, count, outputs) => {
    const random = seededRandom(outputs);
    const { inHeight, inWidth, inChannels, filterHeight, filterWidth } = windows;
    const weights = unevenWeights(filterHeight * filterWidth * inChannels, outputs, 0.3, random);
    const images = normals(count * inHeight * inWidth * inChannels, random);
    const expected = reference(rowsOf(images, windows), weights, new Float32Array(outputs), false);
    for (const build of BUILDS) {
      const y = new Float32Array(expected.length);
      await withBuild(build, () => sparseProduct(y, images, sparseOf(weights, outputs), { windows }));
      expect(firstDifference(y, expected), build).toBe(-1);
    }
  });
  await fc.assert(property, { numRuns: 60, seed: 2 });
});

test.each([1, 33, 300])('neither threads nor the strips of WebAssembly change the product of %i rows', async (rows) => {
  const random = seededRandom(rows);
  const [inputs, outputs] = [1100, 600];
  const weights = new Float32Array(inputs * outputs).map((_, at) => (at % 7 < (rows === 1 ? 6 : 1) ? Math.sin(at) : 0));
  const matrix = sparseOf(weights, outputs);
  const x = normals(rows * inputs, random);
  const expected = new Float32Array(rows * outputs);
  await withBuild('wasm', () => sparseProduct(expected, x, matrix));
  for (const threads of [1, 2, 5, 3, 100]) {
    const y = new Float32Array(expected.length);
    sparseProduct(y, x, matrix, { threads });
    expect(firstDifference(y, expected)).toBe(-1);
  }
});

test.each(BUILDS)('in %s, NaN and infinity reach only the outputs that have a weight for them', async (build) => {
  const matrix = sparseOf(Float32Array.of(...[1, 0, 0, 0], ...[0, 1, 0, 0], ...[1, 1, 2, 0]), 4);
  for (const rows of [1, 9]) {
    const x = new Float32Array(3 * rows).map((_, at) => [Number.NaN, Infinity, 3][at % 3]!);
    const y = new Float32Array(4 * rows);
    await withBuild(build, () => sparseProduct(y, x, matrix, { relu: true }));
    expect(y).toEqual(y.map((_, at) => [Number.NaN, Infinity, 6, 0][at % 4]!));
  }
});

test('codes give the matrix of their values, unless it has too many', () => {
  const coded = { inputs: 2, outputs: 3, entries: Uint8Array.of(0, 2, 1, 0, 0, 2), codebook: Float32Array.of(-1, 0.5) };
  expect(denseWeightsOf(sparseMatrixOf(coded, 16)!)).toEqual(Float32Array.of(0, 0.5, -1, 0, 0, 0.5));
  expect(sparseMatrixOf(coded, 15)).toBeNull();
});
