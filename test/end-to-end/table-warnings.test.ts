/** @module-tag slow */
import { mkdir, readdir, readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { murmurInProcess } from '../bin/in-process.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
const murmur = (...args: string[]) => murmurInProcess(args, workplace.folder);
const WARNING = /rows\.csv: column "weight": 1 of 200 values .*"9999" at line 9/;

function table(outlierRow?: number): string {
  const rows = Array.from({ length: 200 }, (_, row) => {
    const weight = 55 + ((row * 7) % 31);
    return `${row === outlierRow ? 9999 : weight},${weight > 70 ? 'high' : 'low'}`;
  });
  return `weight,label\n${rows.join('\n')}\n`;
}

async function writePrivateRun(): Promise<void> {
  await mkdir(workplace.path('own/a'), { recursive: true });
  await workplace.write('own/a/rows.csv', table(7));
  await workplace.write('common.csv', table());
  const data = { kind: 'table', shards: 'own', path: 'own', testPath: 'common.csv' };
  const scenario = {
    name: 'private',
    peers: 1,
    control: null,
    data,
    target: { value: 0.9 },
    limits: { samples: 20_000 },
  };
  await workplace.write('private.mjs', `export default ${JSON.stringify(scenario)};`);
}

test('murmur run prints a warning about a private table once, repeats it in the summary, and logs it', async () => {
  await writePrivateRun();
  const { status, stdout, stderr } = await workplace.run('run', 'private.mjs', '--out', 'runs');
  expect(status).toBe(0);
  expect((stdout + stderr).split('\n').filter((line) => WARNING.test(line))).toHaveLength(2);
  const [run] = await readdir(workplace.path('runs'));
  const lines = (await readFile(workplace.path(`runs/${run}/events.jsonl`), 'utf8')).trim().split('\n');
  expect(lines.map((line) => JSON.parse(line))).toContainEqual(
    expect.objectContaining({ type: 'warning', code: 'DATA_VALUES', message: expect.stringMatching(WARNING) }),
  );
});

test('murmur peer prints a warning about its private table, and keeps training', async () => {
  await writePrivateRun();
  expect((await workplace.run('plan', 'private.mjs')).stderr).toMatch(WARNING);
  const flags = ['--run', 'manifest.json', '--data', 'own/a', '--listen', '/ip4/127.0.0.1/tcp/0'];
  const { status, stdout, stderr } = await workplace.run('peer', ...flags);
  expect(status).toBe(0);
  expect(stdout + stderr).toMatch(WARNING);
  expect(stdout).toMatch(/ listening on \/ip4\/127\.0\.0\.1\/tcp\/\d+\/p2p\//);
  expect(stdout).toMatch(/finished: accuracy [\d.]+ %/);
});

test('a stored model that records its training range clips new values to it', async () => {
  const sample = (name: string) => fileURLToPath(new URL(`../released/mur-clipped-table/${name}`, import.meta.url));
  const { stdout } = await murmur('predict', sample('table.mur'), sample('new.csv'), '--json');
  const { predictions, warnings } = JSON.parse(stdout);
  expect(predictions.slice(0, 2)).toMatchObject([{ class: 'low' }, { class: 'mid' }]);
  // These rows have weights of 9999 and 99999999.
  expect({ ...predictions[2], name: null }).toEqual({ ...predictions[3], name: null });
  expect(warnings).toEqual([expect.stringMatching(/"weight": 2 of 4 values .*clipped to 10/)]);
});

test('a stored model with a hashed column encodes listed and other categories as before', async () => {
  const sample = (name: string) => fileURLToPath(new URL(`../released/mur-hashed-table/${name}`, import.meta.url));
  const { stdout } = await murmur('predict', sample('table.mur'), sample('new.csv'), '--json');
  expect(JSON.parse(stdout)).toMatchObject({ accuracy: 1, warnings: [] });
});

test('murmur peer refuses batch norm for private labels that the plan has not seen', async () => {
  await workplace.write('common.csv', table());
  await workplace.write('low.csv', table().replaceAll(/.*high\n/g, ''));
  const layers = `({ Dense, BatchNormalization }, x) => Dense(BatchNormalization(x), { units: 2 })`;
  const rest = `data: { kind: 'table', shards: 'own', testPath: 'common.csv' }, peers: 2, limits: { samples: 100 }`;
  const script = `export default { name: 'far', model: network([1], ${layers}), ${rest} };`;
  await workplace.write('far.mjs', `import { network } from 'murmuration';\n${script}`);
  expect((await workplace.run('plan', 'far.mjs', '--out', 'far.json')).status).toBe(0);
  const flags = ['--run', 'far.json', '--data', 'low.csv', '--listen', '/ip4/127.0.0.1/tcp/0'];
  const { status, stderr } = await workplace.run('peer', ...flags);
  expect([status, stderr]).toEqual([2, expect.stringContaining('GroupNormalization')]);
});
