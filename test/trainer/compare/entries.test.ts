import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { strategyContestant } from '../../../trainer/compare/contestants.ts';
import { entryOf, openCompared } from '../../../trainer/compare/entries.ts';

test("a tuned learning rate keeps a table's default model and optimizer", async () => {
  const folder = await mkdtemp(join(tmpdir(), 'murmur-entries-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const path = join(folder, 'rows.csv');
  await writeFile(
    path,
    ['x,label', ...Array.from({ length: 100 }, (_, row) => `${(row % 7) / 2},${'ab'[row % 2]}`)].join('\n'),
  );
  const { scenario, scenarioWith } = await entryOf(
    await openCompared({ name: 'rows', data: { kind: 'table', path }, limits: { samples: 1000 } }, {}),
    {
      contestant: strategyContestant('adaptive'),
      variant: { parameters: {}, own: {}, swept: {}, ranges: {} },
      isDeferred: false,
    },
    { mode: 'simulated', link: null, step: null, hasLengths: false },
  );
  const { model, training } = await scenarioWith({ 'training.learningRate': 0.5 });
  expect([model, training]).toEqual(['linear-mlp-64', { ...scenario.training, learningRate: 0.5 }]);
});
