import { expect, test } from 'vitest';
import { classificationFields, type Dataset, type Split } from '../../../trainer/data/dataset.ts';
import { taskForData } from '../../../trainer/data/task-for-data.ts';

const split = (labels: number[]): Split => ({
  count: labels.length,
  labels: Int32Array.from(labels),
  read: () => {},
});
/** A data set with three classes, one of which has no training samples. */
const dataset: Dataset = {
  ...{ name: 'beads', sampleShape: [1], digest: null, ...classificationFields(3) },
  ...{ train: split([0, 0, 0, 1]), test: split([2]) },
};
const logits = Float32Array.of(0, 0, 0);

test('the task defaults to that of the data set', () => {
  expect(taskForData({}, dataset).name).toBe('classification');
  expect(taskForData({}, { ...dataset, task: 'regression', outputShape: [1] }).name).toBe('regression');
});

test('regression errors are reported in the original units', () => {
  const input = { kind: 'images', shape: [1, 1, 1], mean: [0], deviation: [1] } as const;
  const preparation = { input: { ...input, shape: [1, 1, 1] as [number, number, number] }, outputs: null };
  const scale = [{ mean: 50, deviation: 20 }];
  const prices = { ...dataset, task: 'regression', outputShape: [1], preparation: { ...preparation, scale } };
  const scores = taskForData({}, prices as unknown as Dataset).scores(Float32Array.of(1), Float32Array.of(-1));
  expect(scores).toEqual({ loss: 4, error: 40 });
});

test('balanced weights give each class the same total, with a mean sample weight of 1', () => {
  const task = taskForData({ task: { name: 'classification', classWeights: 'balanced' } }, dataset);
  const lossOf = (label: number) => task.loss(logits, Float32Array.of(label)) / Math.log(3);
  expect(lossOf(0)).toBeCloseTo(4 / (2 * 3), 6);
  expect(lossOf(1)).toBeCloseTo(4 / 2, 6);
  expect(lossOf(2)).toBeCloseTo(1, 6);
});

test('a task that does not fit the data is refused with the field name', () => {
  const refusals: [Parameters<typeof taskForData>[0]['task'], RegExp][] = [
    [{ name: 'regression' }, /^task.name: the beads data has targets for the task classification, not for regression/],
    [
      { name: 'classification', classWeights: [1, 2] },
      /^task.classWeights: 2 weights were given, but the beads data has 3 classes/,
    ],
  ];
  for (const [task, message] of refusals) expect(() => taskForData({ task }, dataset)).toThrow(message);
  const withoutLabels = { ...dataset, train: { ...dataset.train, labels: null } };
  const balanced = { task: { name: 'classification', classWeights: 'balanced' as const } };
  expect(() => taskForData(balanced, withoutLabels)).toThrow(/no classes to balance/);
});
