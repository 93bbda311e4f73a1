import { beforeAll, describe, expect, test } from 'vitest';
import { clipFactor } from '../../../trainer/learner/local-steps.ts';
import { optimizerOf } from '../../../trainer/optimizers/optimizers.ts';
import { useCpuBackend } from '../../support/cpu-backend.ts';
import { layoutOf } from '../../support/layouts.ts';

const layout = layoutOf([
  { name: 'kernel', shape: [2, 1] },
  { name: 'bias', shape: [1] },
]);

/**
 * Weights after each step in PyTorch 2.16, from the same initial weights and gradients, with `clip_grad_norm_` at 6.5,
 * a learning rate of 0.1, and a weight decay of 0.1 on the weight matrix only. The first gradient has a norm of 13, and
 * the others are small.
 */
test.each([
  ['sgd', [0.84, -1.78, -0.1], [0.6576, -1.5642, -0.6], [0.586864, -1.554338, -1.1]],
  ['nesterov', [0.696, -1.582, -0.64], [0.496176, -1.373742, -1.05], [0.530171, -1.554447, -1.55]],
  ['adamw', [0.89, -1.88, 0.4], [0.800628, -1.794042, 0.337956], [0.775628, -1.784688, 0.284733]],
])('%s steps as it does in PyTorch', (name, ...expected) => {
  const optimizer = optimizerOf({ optimizer: name }).create(layout, { momentum: 0.9, beta2: 0.99, weightDecay: 0.1 });
  const weights = Float32Array.of(1, -2, 0.5);
  const gradients = [Float32Array.of(3, -4, 12), Float32Array.of(0.3, 0, -0.4), Float32Array.of(-1, 2, 0.5)];
  for (const [step, gradient] of gradients.entries()) {
    optimizer.step({ gradient, clip: clipFactor(gradient, null, 6.5), weights, rate: 0.1 }, weights, null);
    for (const [i, weight] of weights.entries()) expect(weight).toBeCloseTo(expected[step]![i]!, 5);
  }
});

describe('Muon', () => {
  beforeAll(() => useCpuBackend());

  test('matches PyTorch, scaled to the step size of AdamW', () => {
    const matrix = layoutOf([{ name: 'kernel', shape: [3, 2] }]);
    const muon = optimizerOf({ optimizer: 'muon' }).create(matrix, { momentum: 0.9, weightDecay: 0.1 });
    const weights = Float32Array.of(1, -2, 0.5, 0.3, -1, 0.2);
    const steps = [
      [Float32Array.of(3, -4, 1, 0.5, 0, 2), [0.9706, -1.9632, 0.4749, 0.2847, -1.0048, 0.1785]],
      [Float32Array.of(0.3, 0, -1, 1, 2, 0.5), [0.9404, -1.9194, 0.4769, 0.264, -1.0248, 0.1537]],
      [Float32Array.of(-1, 2, 0, 1, 0.5, -3), [0.9159, -1.9099, 0.4554, 0.2391, -1.0394, 0.1652]],
    ] as const;
    for (const [gradient, expected] of steps) {
      muon.step({ gradient, clip: 1, weights, rate: 0.1 }, weights, null);
      for (const [i, weight] of weights.entries()) expect(weight).toBeCloseTo(expected[i]!, 3);
    }
  });

  test('uses AdamW for tensors other than weight matrices', () => {
    const vectors = layoutOf([{ name: 'bias', shape: [3] }]);
    const [moved, expected] = ['muon', 'adamw'].map((optimizer) => {
      const weights = new Float32Array(3);
      const step = { gradient: Float32Array.of(3, -4, 1), clip: 1, weights, rate: 0.1 };
      optimizerOf({ optimizer }).create(vectors, { momentum: 0.9 }).step(step, weights, null);
      return weights;
    });
    expect(moved).toEqual(expected);
  });
});
