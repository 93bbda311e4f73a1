import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { loadScenario } from '../../../trainer/resolver/load.ts';

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-script-paths-'));
  const files = [
    'a.csv',
    'b.csv',
    'tokens.json',
    'model.json',
    'start.mur',
    'package.json',
    'mlp-64',
    'weights',
    'bytes',
  ];
  for (const file of files) await writeFile(join(folder, file), '{}');
});
afterAll(() => rm(folder, { recursive: true }));

async function load(name: string, definition: object) {
  const script = join(folder, `${name}.mjs`);
  await writeFile(script, `export default ${JSON.stringify(definition)};`);
  return loadScenario(script);
}

test('every path of a scenario is found beside its script', async () => {
  const data = { kind: 'text', path: 'a.csv', testPath: 'b.csv', tokens: 'tokens.json' };
  expect(await load('beside', { model: 'model.json', start: 'start.mur', data })).toEqual({
    model: join(folder, 'model.json'),
    start: join(folder, 'start.mur'),
    data: {
      kind: 'text',
      path: join(folder, 'a.csv'),
      testPath: join(folder, 'b.csv'),
      tokens: join(folder, 'tokens.json'),
    },
  });
});

test('keywords, missing files and files in the working folder stay as written', async () => {
  const data = { path: 'package.json', testPath: 'missing.csv', tokens: 'bytes' };
  const definition = { model: 'mlp-64', start: 'weights', data };
  expect(await load('unchanged', definition)).toEqual(definition);
});
