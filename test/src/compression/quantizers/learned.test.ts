import { expect, test } from 'vitest';
import { nearest } from '../../../../src/compression/quantizers/quantizer.ts';
import { quantizers } from '../../../../src/compression/quantizers/quantizers.ts';

const weights = Float32Array.from({ length: 200 }, (_, i) => Math.sin(i) + 0.1);
const places = new Uint32Array(weights.length).map((_, i) => i);
const steps = quantizers.get('learned-steps')!;

test('the learned step size moves toward lower loss', () => {
  const values = steps.createLearned!(weights, 5);
  const errors = () => {
    const { codebook } = values;
    return weights.map((weight) => codebook[nearest(codebook, weight)]! - 1.3 * weight);
  };
  const loss = () => errors().reduce((sum, error) => sum + error ** 2, 0);
  const before = loss();
  for (let step = 0; step < 300; step++) values.learn(weights, errors(), places);
  expect(loss()).toBeLessThan(0.7 * before);
});

test.each([2, 3, 8, 255])('the codebook has at most %i distinct ascending values', (levels) => {
  const { codebook } = steps.createLearned!(weights, levels);
  expect(codebook.length).toBeLessThanOrEqual(levels);
  expect(new Set(codebook).size).toBe(codebook.length);
  expect([...codebook]).toEqual([...codebook].sort((one, other) => one - other));
});
