import { expect, test } from 'vitest';
import { withSoftTargets } from '../../../trainer/tasks/soft-targets.ts';
import { taskOf } from '../../../trainer/tasks/tasks.ts';

test.each([0, 1])("soft targets give Hinton's gradient, whatever the label: here %i", (label) => {
  // At temperature 2 the teacher predicts 3/4 and 1/4, and the student 1/2 and 1/2.
  const taught = Float32Array.of(2 * Math.log(3), 0);
  const targets = Float32Array.of(label);
  const gradient = new Float32Array(2);
  const loss = withSoftTargets(taskOf(), { taught, targets }).loss(new Float32Array(2), targets, gradient);
  expect(loss).toBeCloseTo(4 * (0.75 * Math.log(1.5) + 0.25 * Math.log(0.5)), 5);
  expect([...gradient]).toEqual([expect.closeTo(2 * (0.5 - 0.75), 5), expect.closeTo(2 * (0.5 - 0.25), 5)]);
});

test('for regression the loss is the squared distance to the teacher output', () => {
  const taught = Float32Array.of(2);
  const targets = Float32Array.of(7);
  const gradient = new Float32Array(1);
  const { loss } = withSoftTargets(taskOf({ name: 'regression' }), { taught, targets });
  expect([loss(Float32Array.of(5), targets, gradient), ...gradient]).toEqual([9, 6]);
});
