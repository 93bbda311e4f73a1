import type { StoredTensor } from '../../../src/compression/coded-tensor.ts';
import { PRUNE_FROM } from '../../../src/compression/schedule.ts';
import type { TensorSlot } from '../../../src/config/variable-layout.ts';
import { squares } from '../../../src/kernels/float-vectors.ts';
import type { Compute, LayerInputs } from '../../compute/compute.ts';
import type { Minibatch } from '../../data/dataset.ts';
import { AdamW } from '../../optimizers/adamw.ts';
import { CompressedModel } from './compressed-model.ts';
import type { FileSizer } from './file-size.ts';
import type { Student } from './model-compressor.ts';

/** The initial learning rate, as a fraction of the RMS of the teacher's weights. */
const RELATIVE_LEARNING_RATE = 0.05;
const MOMENTUM = 0.9;

export interface DistillationComponents {
  readonly model: Pick<Compute, 'layout' | 'gradient'> & {
    layerInputs(tensor: TensorSlot, parameters: Float32Array): Promise<LayerInputs>;
  };
  readonly sizeOf: FileSizer;
  /** Returns the next batch, including the teacher's outputs for it. */
  readonly nextBatch: () => Promise<Minibatch>;
}

/**
 * Distills the teacher into a compressed student (see `withSoftTargets`). The student starts as a copy of the teacher
 * and follows the usual pruning and quantization schedule. Its updates are not shared, because training would diverge
 * if they also moved the teacher.
 */
export async function distill(
  { model, sizeOf, nextBatch }: DistillationComponents,
  teacher: Float32Array,
  { budget, steps }: Student,
): Promise<readonly StoredTensor[]> {
  const { layout } = model;
  const student = new CompressedModel(layout, budget, sizeOf);
  const optimizer = new AdamW(layout, { momentum: MOMENTUM });
  const localWeights = teacher.slice();
  const weights = new Float32Array(layout.size);
  const gradient = new Float32Array(layout.size);
  const rate = RELATIVE_LEARNING_RATE * weightRms(teacher, layout.tensors);
  for (let step = 0; step < steps; step++) {
    const progress = PRUNE_FROM + ((1 - PRUNE_FROM) * (step + 1)) / steps;
    if (student.isDue(progress)) {
      await student.observe(localWeights, (tensor) => model.layerInputs(tensor, localWeights));
      student.refresh(localWeights, progress);
    }
    student.compress(localWeights, weights);
    student.addNoise(weights);
    await model.gradient(weights, await nextBatch(), gradient);
    student.learn(weights, gradient);
    optimizer.step({ gradient, clip: 1, weights, rate: rate * (1 - step / steps) }, localWeights, student.trainable());
  }
  student.trim(localWeights);
  return student.tensors(localWeights);
}

function weightRms(parameters: Float32Array, tensors: readonly TensorSlot[]): number {
  let sum = 0;
  let count = 0;
  for (const { role, offset, size } of tensors) {
    if (role !== 'kernel') continue;
    sum += squares(parameters.subarray(offset, offset + size), null);
    count += size;
  }
  return Math.sqrt(sum / Math.max(1, count));
}
