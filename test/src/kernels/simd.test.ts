import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { addScaled, roundTo } from '../../../src/kernels/elementwise.ts';
import { empty, int16Matmul, matmul, matrixOf, transpose } from '../../../src/kernels/matrices.ts';
import { SOURCE_HASH } from '../../../src/kernels/module.ts';
import { addDenseRowMagnitudes, findNonzero, gather, nextWeights } from '../../../src/kernels/vectors.ts';
import { isNative, withBuild, withWorkspace } from '../../../src/kernels/workspace.ts';
import { LinearHash } from '../../../src/sum/fingerprint.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { LoopWorld } from '../../support/loop-world.ts';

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
] as const)('rounds to the nearest %s, with ties to even', async (precision, digits, minExponent) => {
  const property = fc.property(fc.oneof(ties, fc.float({ min: -60_000, max: 60_000, noNaN: true })), (value) => {
    const values = Float32Array.of(1, value).subarray(1);
    roundTo(precision, values);
    expect(values[0]! + 0).toBe(reference(value, digits, minExponent) + 0);
  });
  await fc.assert(property, { numRuns: 2000 });
});

test('the inlined module and the addons were built from the current source', () => {
  const folder = new URL('../../../src/kernels/', import.meta.url);
  const names = [/\.[ch]$/, /\.node$/].flatMap((kind) =>
    readdirSync(folder)
      .filter((name) => kind.test(name))
      .sort(),
  );
  const content = Buffer.concat(names.map((name) => readFileSync(new URL(name, folder))));
  expect(createHash('sha256').update(content).digest('hex')).toBe(SOURCE_HASH);
});

if (process.platform === 'linux')
  test('an addon loads if the processor has its instructions', async () => {
    const flags = readFileSync('/proc/cpuinfo', 'utf8');
    expect(await withBuild('avx2', isNative)).toBe(flags.includes(' avx2'));
    expect(await withBuild('avx512', isNative)).toBe(flags.includes(' avx512bw'));
  });

test('a swarm ends with the same bits whichever build of the kernels it runs', { tags: 'slow' }, async () => {
  const shapes = [[2203, 1001], [37, 19], [3000, 3], [77]];
  const size = shapes.reduce((sum, [rows, columns = 1]) => sum + rows! * columns, 0);
  const noise = normals(size + 100);
  const fingerprints = new Set<string>();
  for (const build of ['avx512', 'avx2', 'wasm'] as const) {
    const world = new LoopWorld({ latencyMs: 10 }, { size, shapes, initial: 1 });
    let shift = 0;
    const train = async () => {
      const loops = await world.joinAll(2);
      await Promise.all(
        loops.map((loop) => loop.train(24, () => addScaled(loop.weights, noise.subarray(shift, size + shift++), 1e-3))),
      );
      for (const { report } of await Promise.all(loops.map((loop) => loop.finish())))
        fingerprints.add(report.fingerprint);
    };
    await withBuild(build, () => world.run(train));
  }
  expect(fingerprints.size).toBe(1);
});

/** WebAssembly takes this many entries per call. */
const STRIP = 2 ** 15;
const LENGTHS = [1, 63, STRIP, STRIP + 5];
const random = seededRandom('simd');
const normals = (length: number) => new Float32Array(length).map(() => random.normal());
const integers = (length: number) => new Int32Array(length).map(() => random.below(2 ** 20) - 2 ** 19);

test.each(LENGTHS)('computes %i next weights', (length) => {
  const [weights, start, factors, residual] = [normals(length), normals(length), normals(length), normals(length)];
  const sum = integers(length);
  nextWeights(
    weights,
    { start, sum, residual, lookahead: { skipped: new Float32Array(length + 9), factors, columns: 37, first: 5 } },
    2 ** -24,
  );
  const expected = (i: number) => start[i]! + sum[i]! * 2 ** -24 + factors[Math.floor((5 + i) / 37)]! * residual[i]!;
  expect(weights.every((value, i) => Math.abs(value - expected(i)) < 1e-5)).toBe(true);
});

test('multiplies matrices of any shape, also if they are transposed', async () => {
  const side = fc.integer({ min: 1, max: 80 });
  const property = fc.property(side, side, side, fc.boolean(), fc.boolean(), (rows, depth, columns, flipsA, flipsB) =>
    withWorkspace(() => {
      const a = matrixOf(normals(rows * depth), flipsA ? rows : depth);
      const b = matrixOf(normals(depth * columns), flipsB ? depth : columns);
      return matmul(flipsA ? transpose(a) : a, flipsB ? transpose(b) : b).values.every((value, at) => {
        const [i, j] = [Math.floor(at / columns), at % columns];
        let sum = 0;
        for (let k = 0; k < depth; k++)
          sum += a.values[flipsA ? k * rows + i : i * depth + k]! * b.values[flipsB ? j * depth + k : k * columns + j]!;
        return Math.abs(value - sum) < 1e-4;
      });
    }),
  );
  await fc.assert(property);
});

test('multiplies in int16 with an error that is relative to each row, whatever the memory held before', async () => {
  const side = fc.integer({ min: 1, max: 80 });
  const property = fc.property(side, side, side, fc.boolean(), (rows, depth, columns, flips) => {
    withWorkspace(() => empty(256, 256).values.fill(Number.NaN));
    const scaleOf = (row: number) => [1, 1e-9, 0, 1e9][row % 4]!;
    return withWorkspace(() => {
      const left = matrixOf(
        normals(rows * depth).map((value, at) => value * scaleOf(Math.floor(at / depth))),
        depth,
      );
      const stored = matrixOf(normals(depth * columns), flips ? depth : columns);
      const right = flips ? transpose(stored) : stored;
      const exact = matmul(left, right).values;
      return int16Matmul(left, right).values.every(
        (value, at) => Math.abs(value - exact[at]!) <= 0.02 * scaleOf(Math.floor(at / columns)),
      );
    });
  });
  await fc.assert(property);
});

test('the longest sum of int16 products does not overflow', () =>
  withWorkspace(() => {
    const ones = matrixOf(new Float32Array(2 ** 16).fill(1), 2 ** 16);
    expect(int16Matmul(ones, transpose(ones)).values[0]! / 2 ** 16).toBeCloseTo(1, 2);
  }));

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
    const values = integers(STRIP + 3);
    const inSlice = offset % 2 ** 30;
    const sparse = { positions: Uint32Array.from(values, (_, i) => inSlice + i), offset: offset - inSlice, values };
    expect(hash.ofDelta({ positions: null, offset, values })).toEqual(hash.ofDelta(sparse));
  },
);

test.each(['avx512', 'avx2', 'wasm'] as const)('%s finds the entries and the row sums of a dense update', (build) =>
  withBuild(build, () => {
    const values = integers(40_003).map((value) => value % 3);
    expect(findNonzero(values)).toEqual({
      positions: Uint32Array.from(values.keys()).filter((at) => values[at] !== 0),
      values: values.filter((value) => value !== 0),
    });
    const [sums, expected] = [new Float32Array(1100), new Float32Array(1100)];
    for (const [at, value] of values.entries()) expected[Math.floor((50 + at) / 37)]! += Math.abs(value);
    expect(addDenseRowMagnitudes(sums, 37, values, 50)).toBe(expected.reduce((a, b) => a + b));
    expect(sums).toEqual(expected);
  }),
);
