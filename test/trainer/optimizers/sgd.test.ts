import { expect, test } from 'vitest';
import { Nesterov } from '../../../trainer/optimizers/nesterov.ts';
import { Sgd } from '../../../trainer/optimizers/sgd.ts';
import { vectorLayout } from '../../support/layouts.ts';
import { stepInput } from '../../support/step-input.ts';

test('momentum accumulates across steps', () => {
  const sgd = new Sgd(vectorLayout(2), { momentum: 0.5 });
  const into = new Float32Array(2);
  sgd.step(stepInput(Float32Array.of(1, -2), 0.5), into, null);
  expect([...into]).toEqual([-0.5, 1]);
  sgd.step(stepInput(Float32Array.of(1, 0), 0.5), into, null);
  expect([...sgd.state[0]!]).toEqual([0.75, -0.5]);
  expect([...into]).toEqual([-1.25, 1.5]);
});

test('pruned entries receive neither gradient nor momentum', () => {
  const sgd = new Sgd(vectorLayout(4), { momentum: 0.5 });
  const into = new Float32Array(4);
  sgd.step(stepInput(Float32Array.of(1, 1, 1, 1), 1), into, null);
  sgd.clearPruned(Uint8Array.of(1, 0, 1, 0));
  sgd.step(stepInput(Float32Array.of(1, 1, 1, 1), 1), into, [Uint32Array.of(0), Uint32Array.of(2)]);
  expect([...into]).toEqual([-2.5, -1, -2.5, -1]);
  expect([...sgd.state[0]!]).toEqual([1.5, 0, 1.5, 0]);
});

test.each([Sgd, Nesterov])('momentum is cleared only for entries that were sent: %o', (Optimizer) => {
  const optimizer = new Optimizer(vectorLayout(4), { momentum: 0.5 });
  optimizer.step(stepInput(Float32Array.of(1, 2, 3, 4), 1), new Float32Array(4), null);
  optimizer.published({ positions: Uint32Array.of(1, 3), offset: 0, values: Int32Array.of(7, 0) });
  expect([...optimizer.state[0]!]).toEqual([1, 0, 3, 0]);
});
