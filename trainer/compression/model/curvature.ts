import type { TensorSlot } from '../../../src/config/variable-layout.ts';
import { countProgress } from '../../../src/support/progress.ts';
import type { Compute } from '../../compute/compute.ts';
import { type Minibatch, sliceBatch } from '../../data/dataset.ts';
import type { GetLayerInputs } from '../pruners/pruner.ts';
import { CompensatedRounding } from '../quantizers/compensated-rounding.ts';
import { SecondMoments } from '../quantizers/second-moments.ts';

/** Second moments are too slow to compute for layers with more inputs or outputs than this. */
const MAX_DIMENSION = 1024;
/** The number of batches used to estimate curvature, and their maximum size. */
const BATCHES = 32;
const MAX_BATCH_SIZE = 128;

/** A trained model and the calibration samples used to estimate the curvature of its loss. */
export interface CurvatureSource {
  readonly model: Pick<Compute, 'gradient'>;
  readonly samples: Minibatch;
  /** Returns the input activations of a tensor's layer for a few samples. */
  readonly layerInputs: GetLayerInputs;
}

/**
 * Builds an error-compensated rounder for each weight tensor. The Hessian is approximated as the Kronecker product of
 * the second moments of the layer's inputs and of its output gradients. If the inputs are not available, their moments
 * are estimated from the weight gradients too.
 */
export async function roundingsOf(
  kernels: readonly TensorSlot[],
  parameters: Float32Array,
  { model, samples, layerInputs }: CurvatureSource,
): Promise<Map<TensorSlot, CompensatedRounding>> {
  if (kernels.length === 0) return new Map();
  const sideOf = (size: number) => (size <= MAX_DIMENSION ? new SecondMoments(size) : size);
  const sides = kernels.map((slot) => {
    const columns = slot.shape.at(-1)!;
    return { slot, inputs: sideOf(slot.size / columns), outputs: sideOf(columns) };
  });
  const gradient = new Float32Array(parameters.length);
  const batches = minibatchesOf(samples);
  using progress = countProgress('estimating the curvature', 'step', (batches.length + 1) * sides.length);
  for (const batch of batches) {
    await model.gradient(parameters, batch, gradient);
    for (const { slot, inputs, outputs } of sides) {
      const own = gradient.subarray(slot.offset, slot.offset + slot.size);
      if (outputs instanceof SecondMoments) outputs.addRows(own);
      if (inputs instanceof SecondMoments && !takesLayerInputs(slot)) inputs.addColumns(own);
      progress.advance();
    }
  }
  const roundings = new Map<TensorSlot, CompensatedRounding>();
  for (const { slot, inputs, outputs } of sides) {
    if (inputs instanceof SecondMoments && takesLayerInputs(slot)) inputs.addRows((await layerInputs(slot)).values);
    roundings.set(slot, new CompensatedRounding(inputs, outputs));
    progress.advance();
  }
  return roundings;
}

function takesLayerInputs({ name, shape }: TensorSlot): boolean {
  return shape.length === 2 && /\/(qkv_)?kernel$/.test(name);
}

function minibatchesOf(samples: Minibatch): Minibatch[] {
  const length = Math.min(BATCHES, samples.count);
  const count = Math.min(MAX_BATCH_SIZE, Math.floor(samples.count / length));
  return Array.from({ length }, (_, batch) => sliceBatch(samples, batch * count, (batch + 1) * count));
}
