import { expect, test } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import { digitsDataset } from '../../../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../../../trainer/data/sampling/evaluation-samples.ts';

const dataset = digitsDataset({ seed: 3, train: 10, test: 60 });
const samplesOf = (count: number, seed = 1) => evaluationSamples(dataset, count, seededRandom(seed));
const row = (inputs: Float32Array, index: number) => inputs.subarray(index * 784, (index + 1) * 784).join();

test('the whole set has every test sample once, with its label', () => {
  const { whole } = samplesOf(20);
  const expected = new Map<string, number>();
  const sample = new Float32Array(784);
  for (let i = 0; i < 60; i++) {
    dataset.test.read(i, sample, 0);
    expected.set(sample.join(), dataset.test.labels![i]!);
  }
  expect(whole.count).toBe(60);
  const read = new Map(Array.from({ length: 60 }, (_, i) => [row(whole.inputs, i), whole.targets[i]!]));
  expect(read).toEqual(expected);
});

test('the evaluation subset is random, and is the same for equal seeds', () => {
  const { whole, subset } = samplesOf(20);
  expect([subset.count, subset.inputs.length, subset.targets.length]).toEqual([20, 20 * 784, 20]);
  expect(subset.inputs).toEqual(whole.inputs.subarray(0, 20 * 784));
  expect(samplesOf(20).subset.targets).toEqual(subset.targets);
  expect(samplesOf(20, 2).subset.inputs).not.toEqual(subset.inputs);
});

test('a subset that is larger than the test set is the whole test set', () => {
  const { whole, subset } = samplesOf(1000);
  expect(subset).toEqual(whole);
});
