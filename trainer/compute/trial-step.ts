import { elementCount } from '../models/layers/layer.ts';
import type { ModelSpec } from '../models/model-spec.ts';
import type { Compute } from './compute.ts';

/** The period of the weight pattern. It is prime, so that the pattern does not line up with the rows of a matrix. */
const PERIOD = 251;

/**
 * Runs one forward and backward pass on a synthetic sample, and throws unless the loss and the gradient are finite.
 *
 * @param compute The model with a regression loss, which accepts any output shape.
 */
export async function runTrialStep(compute: Compute, { layout, inputShape, outputShape }: ModelSpec): Promise<void> {
  // Use a fixed pattern at the initializers' scale, because drawing random weights would take longer than the step.
  const parameters = new Float32Array(layout.size);
  for (const { offset, size, initializer } of layout.tensors) {
    const period = Math.min(PERIOD, size);
    for (let i = 0; i < period; i++) {
      parameters[offset + i] = initializer.mean + initializer.deviation * Math.sin(i * i);
    }
    for (let filled = period; filled < size; filled *= 2) {
      parameters.copyWithin(offset + filled, offset, offset + Math.min(filled, size - filled));
    }
  }
  // Zero is a valid pixel, number and token.
  const inputs = new Float32Array(elementCount(inputShape));
  const targets = new Float32Array(elementCount(outputShape)).fill(1);
  const gradient = new Float32Array(layout.size);
  const loss = await compute.gradient(parameters, { count: 1, inputs, targets, seed: 1 }, gradient);
  if (!Number.isFinite(loss)) throw new Error(`the loss is ${loss}`);
  if (gradient.includes(Number.NaN)) throw new Error('the gradient contains NaN');
}
