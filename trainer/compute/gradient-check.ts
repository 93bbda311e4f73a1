import type { BackendName } from '../../src/config/backends.ts';
import { seededRandom } from '../../src/support/random.ts';
import { initialParameters } from '../models/initial-parameters.ts';
import { network } from '../models/network.ts';
import { createCompute } from './tensorflow/tensorflow-compute.ts';

/** It allows for TF32, NVIDIA's default since the RTX 30, which keeps about three digits of a product's operands. */
export const GRADIENT_TOLERANCE = 0.01;

const SAMPLES = 16;

/**
 * Compares a backend's gradient for a small model with that of the reference backend `cpu`. Returns the relative error
 * of the tensor that has the largest. Throws BACKEND_UNAVAILABLE.
 */
export async function gradientError(backend: BackendName, tensorflowFolder?: string): Promise<number> {
  const actual = await gradientsOn(backend, tensorflowFolder);
  const errors = (await gradientsOn('cpu')).map((expected, k) => {
    const differences = expected.map((entry, i) => entry - actual[k]![i]!);
    return normOf(differences) / normOf(expected);
  });
  return Math.max(...errors);
}

function normOf(values: Float32Array): number {
  return Math.sqrt(values.reduce((sum, value) => sum + value * value, 0));
}

async function gradientsOn(backend: BackendName, tensorflowFolder?: string): Promise<Float32Array[]> {
  // The activation is smooth, because rounding would flip the gradient of a ReLU whose input is nearly zero.
  const topology = network([784], ({ Dense }, input) =>
    Dense(Dense(input, { units: 100, activation: 'tanh' }), { units: 10 }),
  ).toJSON();
  const compute = await createCompute({ topology, backend, tensorflowFolder });
  try {
    const random = seededRandom(1);
    const parameters = initialParameters(compute.layout, random);
    const gradient = new Float32Array(compute.layout.size);
    const entries = compute.layout.tensors[0]!.shape[0]!;
    const inputs = Float32Array.from({ length: SAMPLES * entries }, () => random.uniform());
    const targets = Float32Array.from({ length: SAMPLES }, () => random.below(10));
    await compute.gradient(parameters, { count: SAMPLES, inputs, targets }, gradient);
    return compute.layout.tensors.map(({ offset, size }) => gradient.subarray(offset, offset + size));
  } finally {
    compute.dispose();
  }
}
