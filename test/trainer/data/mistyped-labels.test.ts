import { expect, test } from 'vitest';
import type { Dataset } from '../../../trainer/data/dataset.ts';
import { withMistypedLabels } from '../../../trainer/data/mistyped-labels.ts';

function warningsFor(counts: Record<string, number>): readonly string[] {
  const labels = Int32Array.from(Object.values(counts).flatMap((count, label) => Array(count).fill(label)));
  const dataset = { preparation: { outputs: Object.keys(counts) }, train: { labels }, test: { labels: null } };
  return withMistypedLabels(dataset as unknown as Dataset).warnings ?? [];
}

test.each(['worse.', 'wrose', 'wors'])('a rare label %s is reported with the one that it resembles', (typo) => {
  expect(warningsFor({ better: 80, worse: 70, [typo]: 1 })).toEqual([
    `the label "${typo}" has only 1 sample, and resembles "worse", which has 70; if it is a typo, correct it`,
  ]);
});

test.each([
  { cat: 50, car: 40 },
  { class1: 90, class2: 2, class10: 1 },
  { A: 90, B: 1 },
  { fraud: 2, normal: 500 },
])('the labels %j are distinct on purpose', (counts) =>
  expect(warningsFor(counts as unknown as Record<string, number>)).toEqual([]),
);
