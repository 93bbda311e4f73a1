import type { BackendName } from '../../src/config/backends.ts';
import type { Scores } from '../../src/config/metrics.ts';
import { configError } from '../../src/support/errors.ts';
import { countProgress } from '../../src/support/progress.ts';
import { requireMatchingShapes } from '../data/check-sample-shape.ts';
import type { Dataset } from '../data/dataset.ts';
import { samplesAt } from '../data/sampling/evaluation-samples.ts';
import { taskForData } from '../data/task-for-data.ts';
import { elementCount } from '../models/layers/layer.ts';
import type { Topology } from '../models/model-spec.ts';
import type { Task } from '../tasks/task.ts';
import { batchSizeOf } from './predictor.ts';
import type { SavedModel } from './saved-model.ts';
import { ScoreSums } from './score-sums.ts';

/** A model's metrics on a whole test set. */
export interface TestScore extends Scores {
  readonly samples: number;
  readonly backend: BackendName;
}

/** Evaluates a model on the test set, batch by batch. Throws CONFIG_INVALID if the data do not fit the model. */
export async function scoreTestSet(saved: SavedModel, dataset: Dataset): Promise<TestScore> {
  const task = taskOfTestSet(saved.model.topology, dataset);
  const predictor = await saved.predictor();
  const batchSize = batchSizeOf(predictor);
  const { count } = dataset.test;
  const sums = new ScoreSums(task);
  using progress = countProgress('evaluating', 'sample', count);
  for (let from = 0; from < count; from += batchSize) {
    const indices = Uint32Array.from({ length: Math.min(batchSize, count - from) }, (_, at) => from + at);
    const batch = samplesAt(dataset, dataset.test, indices);
    const misfit = task.checkTargets(batch.targets, batch.count * elementCount(predictor.spec.outputShape));
    if (misfit !== null) throw configError('--data', misfit.problem, misfit.hint);
    sums.add(await predictor.scores(batch, task));
    progress.advance(batch.count);
  }
  return { ...sums.per(count * dataset.targetSize), samples: count, backend: predictor.backend };
}

/** Returns the task on which a test set scores a model. Throws CONFIG_INVALID if their shapes differ. */
export function taskOfTestSet(topology: Topology, dataset: Dataset): Task {
  requireMatchingShapes(topology, dataset, {
    field: '--data',
    hint: 'use data of the kind that the model was trained on',
  });
  return taskForData({}, dataset);
}
