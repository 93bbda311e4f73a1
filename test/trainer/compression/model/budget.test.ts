import { expect, test } from 'vitest';
import { budgetOf } from '../../../../trainer/compression/model/budget.ts';
import type { Manifest } from '../../../../trainer/manifest.ts';
import { topologyOf } from '../../../../trainer/models/zoo.ts';
import { testManifest } from '../../../support/manifest.ts';

test('budgets are assigned to shards round-robin', () => {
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

test('a peer that distills a student trains without compression', () => {
  const compression = { enabled: true, density: 0.1, levels: 8, distillation: [50, 0] };
  const small = { density: 0.1, levels: 8 };
  expect([0, 1].map((shard) => budgetOf(testManifest({ compression }), shard))).toEqual([
    { density: 1, levels: null, student: { budget: small, steps: 50 } },
    small,
  ]);
});

function budgetFor(name: string, compression: Partial<Manifest['compression']>) {
  const model = { name, topology: { ...topologyOf(name).topology } };
  return budgetOf(testManifest({ model, compression: { enabled: true, ...compression } }), 0)!;
}

test('a size goal selects the best measured methods unless they are set explicitly', () => {
  const goal = '10 kB';
  expect(budgetFor('lenet-5', { goal })).toMatchObject({
    bytes: 10_000,
    pruner: 'optimal-brain-damage',
    quantizer: 'clip-q',
  });
  expect(budgetFor('lenet-5', { goal, pruner: 'even' })).toMatchObject({ pruner: 'even', quantizer: 'clip-q' });
  expect(budgetFor('cifar10-cnn', { goal })).toEqual({ bytes: 10_000, density: 0.1, levels: 8 });
});

test.each([
  ['lenet-5', {}, 500],
  ['lenet-5', { distillation: 0 }, undefined],
  ['lenet-5', { goal: ['1 point', '10 kB'] }, undefined],
  ['gpt-char', {}, undefined],
  ['gpt-char', { distillation: 70 }, 70],
])('with a loss goal, %s with %j trains uncompressed and distills for %s steps', (model, compression, steps) => {
  const { student, ...own } = budgetFor(model, { goal: '1 point', ...compression });
  expect([own, student?.steps]).toEqual([{ density: 1, levels: null, loss: 0.01 }, steps]);
});

test('with private data, a loss goal has no student by default', () => {
  const compression = { enabled: true, goal: '1 point' };
  expect(budgetOf(testManifest({ compression }), 0)).toHaveProperty('student');
  expect(budgetOf(testManifest({ compression, data: { shards: 'own' } }), 0)).not.toHaveProperty('student');
});
