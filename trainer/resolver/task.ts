import type { Goal } from '../../src/config/metrics.ts';
import { configError } from '../../src/support/errors.ts';
import type { DataSpec } from '../data/data-source.ts';
import { dataSourceOf } from '../data/data-sources.ts';
import type { Manifest } from '../manifest.ts';
import { taskOf } from '../tasks/tasks.ts';
import { openData } from './data.ts';
import type { Scenario } from './define-scenario.ts';

/**
 * The manifest's `task` section. It is omitted for plain classification on a classification-only data set.
 * Throws any error from opening the data.
 */
export async function taskOfRun({ task, seed }: Scenario, data: DataSpec): Promise<Pick<Manifest, 'task'>> {
  const { name, labelSmoothing, classWeights } = task;
  const { task: usual } = dataSourceOf(data.kind);
  const section = {
    name: name ?? usual ?? (await openData(data, seed)).task,
    ...(labelSmoothing !== 0 && { labelSmoothing }),
    ...(classWeights !== null && { classWeights }),
  };
  const isPlain = section.name === 'classification' && Object.keys(section).length === 1;
  return isPlain && usual === 'classification' ? {} : { task: section };
}

/** The manifest's `target` section. Throws CONFIG_INVALID if the task does not have its metric. */
export function targetOfRun({ target }: Scenario, { task }: Pick<Manifest, 'task'>): Manifest['target'] {
  const { name, metrics } = taskOf({ name: task?.name });
  const metric = target.metric ?? metrics[0];
  if (metrics.includes(metric)) return { ...target, metric };
  throw configError(
    'target.metric',
    `the ${name} task has no ${metric} metric`,
    `set target.metric to ${metrics.join(' or ')}`,
  );
}

/** Returns the target of a run whose time is measured. Throws CONFIG_INVALID if it has none. */
export function requireTarget({ target }: Pick<Manifest, 'target'>): Goal {
  const { metric, value } = target;
  if (value !== null) return { metric, value };
  throw configError(
    'target.value',
    'is required to measure the time to a target',
    'set it in the scenario or with --set target.value=...',
  );
}
