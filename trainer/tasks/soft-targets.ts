import type { Task } from './task.ts';

/** The distillation temperature. Softer outputs show the student which wrong classes the teacher finds plausible. */
const TEMPERATURE = 2;

/**
 * Returns the knowledge distillation loss for a batch (Hinton, Vinyals and Dean, Distilling the Knowledge in a Neural
 * Network, 2015, section 2).
 *
 * The loss is the task loss minus its linearization at the teacher's outputs, so the targets cancel out. This gives the
 * KL divergence for classification and the squared distance for regression. Multiplying by the squared temperature
 * preserves the gradient scale.
 *
 * A batch without teacher outputs uses the plain task loss.
 */
export function withSoftTargets(
  task: Task,
  { taught, targets }: { readonly taught?: Float32Array; readonly targets: Float32Array },
): Pick<Task, 'loss' | 'lossOn'> {
  if (taught === undefined) return task;
  const teacher = softened(taught);
  const teacherGradient = new Float32Array(taught.length);
  const teacherLoss = task.loss(teacher, targets, teacherGradient);
  return {
    loss(outputs, _, gradient) {
      const student = softened(outputs);
      let loss = task.loss(student, targets, gradient) - teacherLoss;
      for (let i = 0; i < student.length; i++) {
        loss -= teacherGradient[i]! * (student[i]! - teacher[i]!);
        if (gradient) gradient[i] = TEMPERATURE * (gradient[i]! - teacherGradient[i]!);
      }
      return TEMPERATURE ** 2 * loss;
    },
    lossOn(core, outputs, onDevice) {
      const { add, div, mul, sub, sum, tensor } = core;
      const student = div(outputs, TEMPERATURE);
      const rise = sum(mul(tensor(teacherGradient, outputs.shape), sub(student, tensor(teacher, outputs.shape))));
      return mul(sub(task.lossOn(core, student, onDevice), add(rise, teacherLoss)), TEMPERATURE ** 2);
    },
  };
}

function softened(outputs: Float32Array): Float32Array {
  return outputs.map((output) => output / TEMPERATURE);
}
