import type { Manifest } from '../manifest.ts';
import { MurmurError } from '../support/errors.ts';
import type { Task } from '../tasks/task.ts';
import { taskOf } from '../tasks/tasks.ts';
import type { PlacedData } from './data-source.ts';
import type { Dataset } from './dataset.ts';

/** What a run trains for on these data: what its manifest says or, where that says nothing, what the data are for. Throws CONFIG_INVALID. */
export function taskForData({ task }: Pick<Manifest, 'task'>, dataset: Dataset): Task {
  const { name = dataset.task, classWeights, ...settings } = task ?? {};
  if (name !== dataset.task) {
    const problem = `${dataset.name} has what is right for ${dataset.task}, not for ${name}`;
    throw unfit('task.name', problem, 'leave it out, or take other data');
  }
  const classes = dataset.outputShape.at(-1)!;
  if (Array.isArray(classWeights) && classWeights.length !== classes) {
    const problem = `${classWeights.length} weights, and ${dataset.name} has ${classes} classes`;
    throw unfit('task.classWeights', problem, 'give one for each class');
  }
  const weights = classWeights === 'balanced' ? balancedWeights(dataset, classes) : classWeights;
  const scale = name === 'regression' ? dataset.preparation?.scale?.map(({ deviation }) => deviation) : undefined;
  return taskOf({ name, ...settings, classWeights: weights, scale: scale?.length ? scale : undefined });
}

/** What of a manifest says which samples there are, and where. */
export function dataFieldsOf({ data, task }: Pick<Manifest, 'data' | 'task'>): PlacedData {
  return { ...data, task: task?.name };
}

/** By which all classes count alike, and a sample 1 on average. */
function balancedWeights({ name, train }: Dataset, classes: number): number[] {
  if (train.labels === null) {
    throw unfit('task.classWeights', `${name} has no classes to balance`, 'leave it out');
  }
  const counts = new Array<number>(classes).fill(0);
  for (const label of train.labels) counts[label]!++;
  const present = counts.filter((count) => count > 0).length;
  return counts.map((count) => (count === 0 ? 1 : train.labels!.length / (present * count)));
}

function unfit(field: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'CONFIG_INVALID', field, problem, hint });
}
