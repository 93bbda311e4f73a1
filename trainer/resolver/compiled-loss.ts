import { configError } from '../../src/support/errors.ts';
import { printable } from '../../src/support/printable.ts';
import type { TaskName } from '../tasks/task.ts';

/** The tasks that train with each loss of TensorFlow.js. */
const TASKS_OF_LOSS = new Map<string, readonly TaskName[]>([
  ['categoricalCrossentropy', ['classification', 'next-token']],
  ['sparseCategoricalCrossentropy', ['classification', 'next-token']],
  ['binaryCrossentropy', ['labels']],
  ['meanSquaredError', ['regression']],
]);

/**
 * Throws CONFIG_INVALID unless the loss that a model was compiled with is the one that its task trains with.
 *
 * @param compiled The `loss` given to `compile`.
 * @param outputs The model's outputs per sample. With one, classification uses the binary cross-entropy.
 */
export function requireLossOfTask(compiled: unknown, task: string, outputs: number): void {
  const losses = typeof compiled === 'object' ? Object.values(compiled!) : [compiled];
  for (const loss of losses) {
    const tasks: readonly string[] = TASKS_OF_LOSS.get(loss) ?? [];
    if (tasks.includes(task) || (loss === 'binaryCrossentropy' && task === 'classification' && outputs === 1)) continue;
    const name = typeof loss === 'string' ? `the loss ${printable(loss)}` : 'a loss function';
    const instead =
      tasks.length > 0 ? `set task.name=${tasks[0]} to use it` : 'train the model in your own loop with joinSwarm';
    const problem = `is compiled with ${name}, but would be trained with the loss of the ${task} task`;
    throw configError('model', problem, `remove the call of compile, or ${instead}`);
  }
}
