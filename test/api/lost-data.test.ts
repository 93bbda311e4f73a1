/** @module-tag slow */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { loadModel } from '../../api/index.ts';
import { STILL } from './scenario-runs.ts';
import { WarmRuns } from './warm-runs.ts';

const runs = new WarmRuns();

test('a small loss is in summary.json and the report, and a lost class is refused', async () => {
  for (let at = 0; at < 120; at++) runs.image(`pets/${at % 2 ? 'cat' : 'dog'}/${at}.png`, 4, () => 255 - at);
  const lost = runs.write('pets/cat/moving.gif', 'GIF89a');
  const scenario = { ...STILL, model: 'mlp-64', data: { kind: 'images', path: join(runs.folder, 'pets') } } as const;
  await runs.run(scenario);
  const [run] = readdirSync(join(runs.folder, 'runs')).filter((name) => name.includes('test'));
  const read = (name: string) => readFileSync(join(runs.folder, 'runs', run!, name), 'utf8');
  const message = `skipped 1 of 121 images in an unsupported format (${lost})`;
  expect(JSON.parse(read('summary.json')).warningMessages).toContainEqual({
    code: 'DATA_SKIPPED',
    message,
    peers: [0],
  });
  expect(read('report.html')).toContain(message);

  runs.write('pets/fox/only.gif', 'GIF89a');
  await expect(runs.run(scenario)).rejects.toThrow('would lose the class fox');
});

test('an evaluation counts the rows that it cannot score, and refuses a missing shard', async () => {
  const model = await loadModel(fileURLToPath(new URL('../released/mur-holdout/0.mur', import.meta.url)));
  const [header, ...rows] = readFileSync(new URL('../released/mur-holdout/rows.csv', import.meta.url), 'utf8').split(
    '\n',
  );
  const table = [header, ...rows.slice(0, 3), rows[3]!.replace(/[^,]*$/, '')].join('\n');
  const { warnings } = await model.evaluate(runs.write('shards/test-0-of-2.csv', table));
  expect(warnings).toContainEqual(expect.stringContaining('1 of 4 samples are not scored'));
  await expect(model.evaluate(join(runs.folder, 'shards'))).rejects.toThrow('lacks test-1-of-2.csv');
});
