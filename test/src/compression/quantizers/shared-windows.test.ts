import { expect, test } from 'vitest';
import { SharedWindows } from '../../../../src/compression/quantizers/shared-windows.ts';
import { bestCode } from '../../../../src/compression/tensor-coders/tensor-coders.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { CompressedModel } from '../../../../trainer/compression/model/compressed-model.ts';
import { layoutOf } from '../../../support/layouts.ts';

/** 32 channels, 16 filters: 512 windows of four entries. */
const layout = layoutOf([{ name: 'convolution/kernel', shape: [2, 2, 32, 16] }]);
const [slot] = layout.tensors;
const random = seededRandom('windows');
/** Each window is one of these two, plus a little noise. */
const kinds = [
  [1, 2, 3, 4],
  [-4, 0, -1, 2],
];
const kernel = Float32Array.from(
  { length: slot!.size },
  (_, i) => kinds[(i % 512) % 2]![Math.floor(i / 512)]! + 0.01 * random.normal(),
);

test('similar windows are replaced by their mean', () => {
  const windows = new SharedWindows(slot!);
  windows.refresh(kernel);
  const shared = new Float32Array(slot!.size);
  windows.share(kernel, shared);
  const different = new Set(
    Array.from({ length: 512 }, (_, i) => [0, 1, 2, 3].map((row) => shared[512 * row + i])).map(String),
  );
  expect(different.size).toBeGreaterThan(1);
  expect(different.size).toBeLessThanOrEqual(64);
  expect(Math.max(...shared.map((value, i) => Math.abs(value - kernel[i]!)))).toBeLessThan(0.1);
  // Clustering preserves the overall mean.
  const sum = (values: Float32Array) => values.reduce((total, value) => total + value, 0);
  expect(sum(shared)).toBeCloseTo(sum(kernel), 1);
});

test('cluster means track the weights between refreshes', () => {
  const windows = new SharedWindows(slot!);
  windows.refresh(kernel);
  const shared = new Float32Array(slot!.size);
  windows.share(
    kernel.map((value) => value + 1),
    shared,
  );
  expect(Math.max(...shared.map((value, i) => Math.abs(value - 1 - kernel[i]!)))).toBeLessThan(0.1);
});

test('a file stores each distinct window once', () => {
  const replica = new CompressedModel(layout, { density: 0.1, levels: 4, quantizer: 'clustered-kernels' });
  for (const progress of [0.6, 0.9]) replica.refresh(kernel, progress);
  const [tensor] = replica.tensors(kernel);
  if (tensor === undefined || tensor instanceof Float32Array) throw new Error('has all values');
  // Clustered kernels are not pruned.
  expect(tensor.codes.every((code) => code > 0)).toBe(true);
  const { coder, payload } = bestCode(tensor.codes, { shape: slot!.shape, levels: tensor.codebook.length });
  expect(coder.name).toBe('windows');
  expect(payload.length).toBeLessThan(slot!.size / 8);
});
