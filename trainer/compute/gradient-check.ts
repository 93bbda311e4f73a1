import { seededRandom } from '../../src/support/random.ts';
import { initialParameters } from '../models/initial-parameters.ts';
import { topologyOf } from '../models/zoo.ts';
import type { BackendName } from './compute.ts';
import { createCompute } from './tensorflow-compute.ts';

/** Backends sum in different orders, which makes their gradients differ by up to 2e-6 of the largest entry. */
export const GRADIENT_TOLERANCE = 1e-5;

const SAMPLES = 16;

/**
 * Compares a backend's gradient for a small model with that of the reference backend `cpu`. Returns the largest
 * difference relative to the largest entry. Throws BACKEND_UNAVAILABLE.
 */
export async function gradientError(backend: BackendName, tensorflowFolder?: string): Promise<number> {
  const actual = await gradientOn(backend, tensorflowFolder);
  const expected = await gradientOn('cpu');
  const peak = expected.reduce((max, entry) => Math.max(max, Math.abs(entry)), 0);
  const maxError = expected.reduce((max, entry, i) => Math.max(max, Math.abs(entry - actual[i]!)), 0);
  return maxError / peak;
}

async function gradientOn(backend: BackendName, tensorflowFolder?: string): Promise<Float32Array> {
  const { topology } = topologyOf('mlp-100');
  const compute = await createCompute({ topology, backend, tensorflowFolder });
  try {
    const random = seededRandom(1);
    const parameters = initialParameters(compute.layout, random);
    const gradient = new Float32Array(compute.layout.size);
    const entries = compute.layout.tensors[0]!.shape[0]!;
    const inputs = Float32Array.from({ length: SAMPLES * entries }, () => random.uniform());
    const targets = Float32Array.from({ length: SAMPLES }, () => random.below(10));
    await compute.gradient(parameters, { count: SAMPLES, inputs, targets }, gradient);
    return gradient;
  } finally {
    compute.dispose();
  }
}
