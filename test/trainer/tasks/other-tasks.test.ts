import { expect, test } from 'vitest';
import { reaches } from '../../../src/config/metrics.ts';
import { taskOf } from '../../../trainer/tasks/tasks.ts';

test('the multi-label loss treats labels independently and stays finite', () => {
  const labels = taskOf({ name: 'labels' });
  // Probabilities 1/4, 3/4 and 1/2.
  const logits = Float32Array.of(-Math.log(3), Math.log(3), 0);
  const losses = Math.log(4) + Math.log(4 / 3) + Math.log(2);
  expect(labels.loss(logits, Float32Array.of(1, 1, 0))).toBeCloseTo(losses / 3, 6);
  expect(labels.scores(logits, Float32Array.of(1, 1, 0))).toMatchObject({ accuracy: 2, error: 1 });
  const gradient = new Float32Array(2);
  expect(labels.loss(Float32Array.of(1e4, -1e4), Float32Array.of(0, 0), gradient)).toBeCloseTo(5_000, 6);
  expect([...gradient]).toEqual([0.5, 0]);
});

test('the error of a regression is in the units of its targets, column by column', () => {
  const regression = taskOf({ name: 'regression', scale: [10, 100] });
  const { loss, error } = regression.scores(Float32Array.of(1, 1, 0, 0), Float32Array.of(0, 3, 0, 1));
  expect([loss, error]).toEqual([1 + 4 + 0 + 1, 10 + 200 + 0 + 100]);
});

test('next-token prediction is scored at every position', () => {
  const text = taskOf({ name: 'next-token' });
  const scores = text.scores(Float32Array.of(0, 1, 0, 0, 2, 0), Float32Array.of(1, 0, 1));
  expect(scores).toMatchObject({ accuracy: 2, error: 1 });
});

test('a goal respects the direction of its metric, and a missing score never reaches it', () => {
  const scores = { loss: 1.88, accuracy: 0.9, error: Number.NaN };
  expect(reaches(scores, { metric: 'accuracy', value: 0.9 })).toBe(true);
  expect(reaches(scores, { metric: 'accuracy', value: 0.91 })).toBe(false);
  expect(reaches(scores, { metric: 'loss', value: 1.88 })).toBe(true);
  expect(reaches(scores, { metric: 'loss', value: 1.87 })).toBe(false);
  expect(reaches(scores, { metric: 'error', value: 1 })).toBe(false);
  expect(reaches({ loss: 1 }, { metric: 'accuracy', value: 0 })).toBe(false);
});
