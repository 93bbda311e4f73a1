import type { Compute, LayerInputs } from '../../compute/compute.ts';
import { squares } from '../../compute/vectors.ts';
import type { Minibatch } from '../../data/dataset.ts';
import type { TensorSlot } from '../../models/layout.ts';
import { AdamW } from '../../optimizers/adamw.ts';
import type { ShippedTensor } from './coded-tensor.ts';
import { CompressedModel, PRUNE_FROM } from './compressed-model.ts';
import type { Student } from './replica-compressor.ts';

/** How far a weight moves in the first steps, as a share of the root mean square of the teacher's kernels. */
const RATE = 0.05;
const MOMENTUM = 0.9;

export interface DistillationComponents {
  readonly model: Pick<Compute, 'layout' | 'gradient'> & {
    layerInputs(tensor: TensorSlot, parameters: Float32Array): Promise<LayerInputs>;
  };
  /** The next minibatch, with what the teacher says of it. */
  readonly lesson: () => Promise<Minibatch>;
}

/**
 * A small replica that has learned to answer as the whole one does (`withSoftTargets`). It begins as a copy of the teacher, and is pruned and
 * quantized as in a run. Its steps stay its own: a teacher that moved with its student would diverge.
 */
export async function distil(
  { model, lesson }: DistillationComponents,
  teacher: Float32Array,
  { budget, steps }: Student,
): Promise<readonly ShippedTensor[]> {
  const { layout } = model;
  const student = new CompressedModel(layout, budget);
  const optimizer = new AdamW(layout, { momentum: MOMENTUM });
  const latent = teacher.slice();
  const [weights, gradient] = [new Float32Array(layout.size), new Float32Array(layout.size)];
  const rate = RATE * usualWeight(teacher, layout.tensors);
  for (let step = 0; step < steps; step++) {
    const progress = PRUNE_FROM + ((1 - PRUNE_FROM) * (step + 1)) / steps;
    if (student.isDue(progress)) {
      await student.observe(latent, (tensor) => model.layerInputs(tensor, latent));
      student.renew(latent, progress);
    }
    student.compress(latent, weights);
    student.disturb(weights);
    await model.gradient(weights, await lesson(), gradient);
    student.learn(weights, gradient);
    optimizer.step({ gradient, clip: 1, weights, rate: rate * (1 - step / steps) }, latent, student.learning());
  }
  return student.tensors(latent);
}

function usualWeight(parameters: Float32Array, tensors: readonly TensorSlot[]): number {
  let [sum, count] = [0, 0];
  for (const { role, offset, size } of tensors) {
    if (role !== 'kernel') continue;
    sum += squares(parameters.subarray(offset, offset + size), null);
    count += size;
  }
  return Math.sqrt(sum / Math.max(1, count));
}
