import { expect, test } from 'vitest';
import { budgetOf, createCompressor } from '../../../../src/compression/replica/create-compressor.ts';
import { layoutOf } from '../../../support/layouts.ts';
import { testManifest } from '../../../support/manifest.ts';

const layout = layoutOf([
  { name: 'kernel', shape: [2, 2] },
  { name: 'bias', shape: [2] },
]);

test('without a budget every parameter stays as it is', () => {
  const parameters = Float32Array.of(1, -2, 0, 3, 4, 5);
  const compressor = createCompressor(layout, null);
  const into = new Float32Array(6);
  compressor.compress(parameters, into);
  expect(into).toEqual(parameters);
  expect(compressor.learningMask()).toBeNull();
  expect(compressor.isDue(1)).toBe(false);
  expect(compressor.tensors(parameters)).toEqual([Float32Array.of(1, -2, 0, 3), Float32Array.of(4, 5)]);
});

test('budgets are dealt out to the shards by turns', () => {
  const compression = { enabled: true, density: [0.03, 1], levels: [8, 8, null] };
  const budgets = [0, 1, 2, 3].map((shard) => budgetOf(testManifest({ compression }), shard));
  expect(budgets).toEqual([
    { density: 0.03, levels: 8 },
    { density: 1, levels: 8 },
    { density: 0.03, levels: null },
    { density: 1, levels: 8 },
  ]);
  expect(budgetOf(testManifest({ compression: { ...compression, enabled: false } }), 0)).toBeNull();
});

test('a peer with a student keeps its own replica whole, and a loss is no budget for one', () => {
  const compression = { enabled: true, density: 0.1, levels: 8, distillation: [50, 0] };
  const small = { density: 0.1, levels: 8 };
  expect([0, 1].map((shard) => budgetOf(testManifest({ compression }), shard))).toEqual([
    { density: 1, levels: null, student: { budget: small, steps: 50 } },
    small,
  ]);
  const withLoss = testManifest({ compression: { ...compression, goal: '1 point' } });
  expect(() => budgetOf(withLoss, 0)).toThrow(/does not go with a loss/);
});
