import type { Scores, Target } from '../../src/config/metrics.ts';
import { formatScore } from '../../src/support/format.ts';
import { type Dataset, readTargets, type Split } from '../data/dataset.ts';
import type { Task } from '../tasks/task.ts';

/** A target is too easy if it is at least this fraction of a constant predictor's loss or mean absolute error. */
const EASY_LOSS_FRACTION = 0.9;
/** An accuracy target is too easy if it allows at least this fraction of a constant predictor's mistakes. */
const EASY_MISTAKE_FRACTION = 0.8;
/** The maximum number of target values read from each split. */
const MAX_TARGETS = 20_000;

const PREDICTIONS: Readonly<Record<Task['name'], string>> = {
  classification: 'the most frequent class',
  labels: 'the most frequent value of each label',
  'next-token': 'the most frequent token',
  regression: 'the mean',
};

/** A warning if a model that ignores its inputs meets or nearly meets the target; otherwise null. */
export function easyTargetWarning({ metric, value }: Target, task: Task, dataset: Dataset): string | null {
  if (value === null) return null;
  // A small test set can be much easier or harder than the training set, so both are checked.
  for (const split of ['test', 'train'] as const) {
    if (dataset[split].count === 0) continue;
    const baseline = constantScores(task, dataset, sampleTargets(dataset[split], dataset.targetSize))[metric]!;
    const fraction = metric === 'loss' || task.name === 'regression' ? EASY_LOSS_FRACTION : EASY_MISTAKE_FRACTION;
    const shortfall = (score: number) => (metric === 'accuracy' ? 1 - score : score);
    const isEasy = shortfall(value) > 0 && shortfall(value) >= fraction * shortfall(baseline);
    if (!isEasy) continue;
    const isLogLoss = metric === 'loss' && task.name !== 'regression';
    const prediction = isLogLoss ? 'the overall frequencies' : PREDICTIONS[task.name];
    const fix =
      metric === 'accuracy'
        ? 'Raise target.value, or remove it to train until limits.samples'
        : `A lower ${metric} is better: lower target.value, or remove it to train until limits.samples`;
    return (
      `the target (${metric} ${formatScore(value, metric)}) may end the run before the model has learned anything: ` +
      `always predicting ${prediction} already gives ${formatScore(baseline, metric)} on the ${split === 'test' ? 'test' : 'training'} set. ${fix}.`
    );
  }
  return null;
}

/** The targets of evenly spaced samples. */
function sampleTargets(split: Split, targetSize: number): Float32Array {
  const count = Math.min(split.count, Math.ceil(MAX_TARGETS / targetSize));
  const targets = new Float32Array(count * targetSize);
  for (let index = 0; index < count; index++) {
    readTargets(split, Math.floor((index * split.count) / count), targets, index * targetSize);
  }
  return targets;
}

/** The scores of the best constant output for these targets. */
function constantScores(task: Task, { targetSize }: Dataset, targets: Float32Array): Partial<Scores> {
  if (task.name === 'classification' || task.name === 'next-token') return majorityScores(targets);
  const means = new Float64Array(targetSize);
  for (const [index, target] of targets.entries()) means[index % targetSize]! += (target * targetSize) / targets.length;
  const logit = (mean: number) => Math.log((mean + 1e-6) / (1 - mean + 1e-6));
  const constant = task.name === 'labels' ? means.map(logit) : means;
  const sums = task.scores(
    targets.map((_, index) => constant[index % targetSize]!),
    targets,
  );
  return Object.fromEntries(Object.entries(sums).map(([metric, sum]) => [metric, sum / targets.length]));
}

/** Computed from the class frequencies, because the logits of a large vocabulary would not fit in memory. */
function majorityScores(classes: Float32Array): Scores {
  const counts = new Map<number, number>();
  for (const label of classes) counts.set(label, (counts.get(label) ?? 0) + 1);
  let accuracy = 0;
  let loss = 0;
  for (const count of counts.values()) {
    const frequency = count / classes.length;
    accuracy = Math.max(accuracy, frequency);
    loss -= frequency * Math.log(frequency);
  }
  return { loss, accuracy, error: 1 - accuracy };
}
