import { expect, it } from 'vitest';
import { createCompute } from '../../../trainer/compute/tensorflow/tensorflow-compute.ts';

it.each(['cpu', 'wasm'] as const)('fully pruned weights stay zero with weight normalization: %s', async (backend) => {
  const input = { class_name: 'InputLayer', config: { batch_input_shape: [null, 2] } };
  const dense = { class_name: 'Dense', config: { units: 2, weight_norm: true } };
  const topology = { class_name: 'Sequential', config: { layers: [input, dense] } };
  const compute = await createCompute({ topology, backend });
  // The weights in row-major order, one bias per output, and the norms.
  const parameters = Float32Array.of(3, 0, 4, 0, 0.5, 0.25, 10, 10);
  const batch = { count: 1, inputs: Float32Array.of(1, 1), targets: Float32Array.of(1) };
  const [first, second] = await compute.outputs(parameters, batch);
  expect(first).toBeCloseTo(0.5 + (10 * (3 + 4)) / 5, 3);
  expect(second).toBe(0.25);
  const gradient = new Float32Array(parameters.length);
  await compute.gradient(parameters, batch, gradient);
  expect(gradient.every(Number.isFinite)).toBe(true);
});
