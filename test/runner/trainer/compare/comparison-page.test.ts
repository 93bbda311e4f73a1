import { expect, test } from 'vitest';
import { comparisonPage, comparisonRows } from '../../../../runner/trainer/compare/comparison-page.ts';
import { formatSeconds } from '../../../../src/support/format.ts';
import { comparisonOf, system } from './runs.ts';

const comparison = comparisonOf(system('fast', [10, 11, 9, 10.4, 9.6]), system('slow', [20, null, 18, null, 19]));

test('the table shows times from the first step, loading, confidence intervals and misses', () => {
  expect(comparisonRows(comparison)).toEqual([
    [
      'fast',
      '5',
      '0',
      '9.50 s',
      expect.stringMatching(/^\d.\d\d s to 1\d.\d s$/),
      formatSeconds(0.5),
      '10 kB',
      '1,000',
      '95.00 %',
    ],
    ['slow', '5', '2', '–', '–', formatSeconds(0.5), '–', '–', expect.stringMatching(/^9\d.\d\d %$/)],
  ]);
});

test('the page has the verdict and all figures, and no external resources', () => {
  const page = comparisonPage([comparison]);
  expect(page).toContain('Only fast reached accuracy 95.00 %');
  for (const title of [
    'Time to target',
    'Bytes sent to target',
    'Statistical efficiency: samples to target',
    'Hardware efficiency: samples per second',
    'Accuracy vs. time',
    'Accuracy vs. bytes sent',
  ]) {
    expect(page).toContain(`<h2>${title}</h2>`);
  }
  expect(page.match(/missed<\/text>/g)).toHaveLength(2 * 3);
  expect(page).not.toMatch(/<script|src=|href=/);
});
