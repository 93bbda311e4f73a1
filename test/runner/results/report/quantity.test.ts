import { expect, test } from 'vitest';
import { axisLabel, bytes, runTime, samples, scoreIn, unitFor } from '../../../../runner/results/report/quantity.ts';

test.each([
  [runTime, 40, 'training time (s)'],
  [runTime, 100, 'training time (min)'],
  [runTime, 7200, 'training time (h)'],
  [bytes('bytes sent'), 1400, 'bytes sent (B)'],
  [bytes('bytes sent'), 897_000, 'bytes sent (kB)'],
  [bytes('bytes sent'), 1.2e10, 'bytes sent (GB)'],
  [samples, 900, 'training samples of all peers'],
  [samples, 70_000, 'training samples of all peers (thousands)'],
])('an axis names the unit that suits its largest value: %#', (quantity, largest, label) => {
  expect(axisLabel(quantity, largest)).toBe(label);
});

test('small values use the smallest unit', () => {
  expect(unitFor(bytes('none'), 0)).toEqual([1, 'B']);
  expect(unitFor(scoreIn('accuracy'), 0.5)).toEqual([0.01, '%']);
});
