import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { strategies } from '../../../peer/strategies/registry.ts';
import { resolveScenario } from '../../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../../trainer/resolver/manifest.ts';
import { readManifest } from '../../../trainer/run/manifest-file.ts';
import { manifest } from '../../runner/results/logs/swarm-logs.ts';

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-manifest-'));
});
afterAll(() => rm(folder, { recursive: true }));

const there = { ...manifest, data: { ...manifest.data, path: '/Daten/Möwen' } };
const text = JSON.stringify(there, null, 2).replaceAll('\n', '\r\n');

async function saved(content: string | Uint8Array) {
  const file = join(folder, 'manifest.json');
  await writeFile(file, content);
  return readManifest(file);
}

test.each([
  ['with a byte-order mark', `\ufeff${text}`],
  ['in UTF-16', Buffer.from(`\ufeff${text}`, 'utf16le')],
])('a manifest that was saved again %s is the same', async (_how, content) => {
  expect(await saved(content)).toEqual(there);
});

test.each([
  ['exchange.strategy', { exchange: { ...manifest.exchange, strategy: 'x' } }, /"partial", "trellis".*, got "x"/],
  ['training.optimizer', { training: { ...manifest.training, optimizer: 'x' } }, /"adamw".*, got "x"/],
])('a manifest with an unknown %s is refused, and told the known ones', async (field, changed, message) => {
  const read = saved(JSON.stringify({ ...manifest, ...changed }));
  await expect(read).rejects.toThrow(message);
  await expect(read).rejects.toMatchObject({ failure: { code: 'CONFIG_INVALID', field } });
});

test('a manifest in a code page is refused, rather than misread', async () => {
  await expect(saved(Buffer.from(text, 'latin1'))).rejects.toThrow(/manifest\.json is not UTF-8 or UTF-16 text/);
});

test.each([...strategies.keys()])('the manifest of a run with %s equals its file', async (strategy) => {
  const scenario = resolveScenario({ name: 'plain', limits: { samples: 1000 }, exchange: { strategy } });
  const planned = await manifestOf(scenario, folder);
  expect(await saved(JSON.stringify(planned))).toStrictEqual(JSON.parse(JSON.stringify(planned)));
});
