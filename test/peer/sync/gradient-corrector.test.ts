import { expect, test } from 'vitest';
import { GradientCorrector } from '../../../peer/sync/variates/gradient-corrector.ts';
import { concatenate } from '../../../src/sum/tensor-layout.ts';
import { seededRandom } from '../../../src/support/random.ts';

/** The matrix has more entries than the kernels take at once. */
const [ROWS, COLUMNS] = [1100, 1000];
const layout = concatenate([
  { name: 'bias', shape: [3] },
  { name: 'weight', shape: [ROWS, COLUMNS] },
]);
const ofRankTwo = new Float32Array(layout.size).map((_, at) =>
  at < 3 ? at : Math.sin(Math.floor((at - 3) / COLUMNS) + ((at - 3) % COLUMNS)),
);

test('the factors of a low-rank mean gradient restore it as a correction, whatever the clipping', () => {
  const corrector = new GradientCorrector(layout, seededRandom(1));
  expect(corrector.factorize([1, 4]).values.some(Boolean)).toBe(false);
  corrector.correct(ofRankTwo.slice(), 1);
  corrector.correct(
    ofRankTwo.map((value) => 22 * value),
    0.5,
  );
  corrector.setCorrection(corrector.factorize([1, 4]));
  const gradient = new Float32Array(layout.size).fill(1e-9);
  corrector.correct(gradient, 0.25);
  // The mean is 0.9 * 1 + 0.1 * 11 times the matrix.
  expect(
    gradient.reduce((most, value, at) => Math.max(most, Math.abs(0.25 * value - 2 * ofRankTwo[at]!)), 0),
  ).toBeLessThan(1e-2);

  // A zero may be a masked entry.
  corrector.correct(gradient.fill(0), 1);
  expect(gradient.some(Boolean)).toBe(false);

  corrector.setCorrection(corrector.factorize([0, 0]));
  corrector.correct(gradient.fill(1), 1);
  expect(gradient.every((value) => value === 1)).toBe(true);
});
