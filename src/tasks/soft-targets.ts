import type { Task } from './task.ts';

/** Outputs are divided by it, so that a teacher also tells which wrong answers are near. */
const TEMPERATURE = 2;

/**
 * The loss of a network that is to answer as a teacher does (Hinton, Vinyals, Dean, Distilling the Knowledge in a Neural Network, 2015,
 * section 2). It is the task's own loss less its tangent at the teacher's outputs, in which the targets cancel out. Of classes that leaves the
 * Kullback-Leibler divergence, and of a regression the squared distance. The square of the temperature keeps gradients as large as they were.
 *
 * Samples that no teacher has seen keep the task's loss.
 */
export function withSoftTargets(
  task: Task,
  { taught, targets }: { readonly taught?: Float32Array; readonly targets: Float32Array },
): Pick<Task, 'loss' | 'lossOn'> {
  if (taught === undefined) return task;
  const teacher = softened(taught);
  const slopes = new Float32Array(taught.length);
  const least = task.loss(teacher, targets, slopes);
  return {
    loss(outputs, _, gradient) {
      const student = softened(outputs);
      let loss = task.loss(student, targets, gradient) - least;
      for (let i = 0; i < student.length; i++) {
        loss -= slopes[i]! * (student[i]! - teacher[i]!);
        if (gradient) gradient[i] = TEMPERATURE * (gradient[i]! - slopes[i]!);
      }
      return TEMPERATURE ** 2 * loss;
    },
    lossOn(core, outputs, onDevice) {
      const { add, div, mul, sub, sum, tensor } = core;
      const student = div(outputs, TEMPERATURE);
      const rise = sum(mul(tensor(slopes, outputs.shape), sub(student, tensor(teacher, outputs.shape))));
      return mul(sub(task.lossOn(core, student, onDevice), add(rise, least)), TEMPERATURE ** 2);
    },
  };
}

function softened(outputs: Float32Array): Float32Array {
  return outputs.map((output) => output / TEMPERATURE);
}
