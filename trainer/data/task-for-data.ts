import { configError } from '../../src/support/errors.ts';
import type { Manifest } from '../manifest.ts';
import type { Task } from '../tasks/task.ts';
import { taskOf } from '../tasks/tasks.ts';
import type { Dataset } from './dataset.ts';

/** Returns the task from the manifest, or by default the data set's task. Throws CONFIG_INVALID if the two conflict. */
export function taskForData({ task }: Pick<Manifest, 'task'>, dataset: Dataset): Task {
  const { name = dataset.task, classWeights, ...settings } = task ?? {};
  if (name !== dataset.task) {
    const problem = `the ${dataset.name} data has targets for the task ${dataset.task}, not for ${name}`;
    throw configError('task.name', problem, 'remove task.name, or use other data');
  }
  const classes = dataset.outputShape.at(-1)!;
  if (Array.isArray(classWeights) && classWeights.length !== classes) {
    const problem = `${classWeights.length} weights were given, but the ${dataset.name} data has ${classes} classes`;
    throw configError('task.classWeights', problem, 'give one weight per class');
  }
  const weights = classWeights === 'balanced' ? balancedWeights(dataset, classes) : classWeights;
  const scale = name === 'regression' ? dataset.preparation?.scale?.map(({ deviation }) => deviation) : undefined;
  return taskOf({ name, ...settings, classWeights: weights, scale: scale?.length ? scale : undefined });
}

/** Returns class weights that give every class the same total weight, with a mean sample weight of 1. */
function balancedWeights({ name, train }: Dataset, classes: number): number[] {
  if (train.labels === null) {
    throw configError('task.classWeights', `the ${name} data has no classes to balance`, 'remove task.classWeights');
  }
  const counts = new Array<number>(classes).fill(0);
  for (const label of train.labels) counts[label]!++;
  const present = counts.filter((count) => count > 0).length;
  return counts.map((count) => (count === 0 ? 1 : train.labels!.length / (present * count)));
}
