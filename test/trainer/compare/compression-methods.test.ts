import { expect, test } from 'vitest';
import { requireSuited, suitedMethods, withMethod } from '../../../trainer/compare/compression-methods.ts';
import { scenarioOf } from '../../../trainer/run/scenario-of.ts';

const lenet = (...set: string[]) => scenarioOf('pruned-lenet-300-100', { set: ['data.kind=digits', ...set] });

test("methods of different kinds combine and replace the scenario's own", async () => {
  const { compression, structure } = withMethod(await lenet(), 'global + ternary+hashed');
  expect(compression).toEqual({ enabled: true, density: 0.06, levels: 8, pruner: 'global', quantizer: 'ternary' });
  expect(structure).toBe('hashed');
});

test('a size goal keeps the named methods, and a loss goal is rejected', async () => {
  const { compression } = withMethod(await lenet('compression.goal=10kB'), 'rice');
  expect(compression).toMatchObject({ goal: '10kB', pruner: 'layer-adaptive', quantizer: 'k-means', coder: 'rice' });
  await expect(suitedMethods(await lenet('compression.goal=1 point'), '.')).rejects.toThrow(/use a file size/);
});

test('distillation takes half the steps, and low-rank layers a quarter of the learning rate', async () => {
  const scenario = await lenet('limits.samples=25600');
  expect(withMethod(scenario, 'distillation').compression.distillation).toBe(50);
  expect(withMethod(scenario, 'low-rank').training.learningRate).toBe(0.075);
});

test.each([
  ['globl', /expected one of .*"global".*got "globl"/],
  ['global+even', /more than one pruner/],
  ['batch-norm-scales', /needs a batch norm/],
  ['separable', /does not apply to any layer/],
])('%s is refused before anything is trained', async (name, message) => {
  await expect(requireSuited(await lenet(), name, '.')).rejects.toThrow(message);
});

test('only the methods that apply to the model are listed', async () => {
  const dense = await suitedMethods(await lenet(), '.');
  const convolutional = await suitedMethods(await lenet('model=lenet-5', 'training.l1=0'), '.');
  expect(dense[0]).toBe('layer-adaptive');
  expect(dense.filter((name) => !convolutional.includes(name))).toEqual(['hoyer-square', 'group-lasso']);
  expect(convolutional.filter((name) => !dense.includes(name))).toEqual(['clustered-kernels', 'separable', 'crelu']);
});
