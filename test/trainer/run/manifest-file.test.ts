import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { strategies } from '../../../peer/strategies/registry.ts';
import type { ScenarioDefinition } from '../../../trainer/resolver/define-scenario.ts';
import { resolveScenario } from '../../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../../trainer/resolver/manifest.ts';
import { manifestJson, readManifest } from '../../../trainer/run/manifest-file.ts';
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

test.each([...strategies.keys()])(
  'the file of a run with %s has only the settings in effect, and the same digest',
  async (strategy) => {
    for (const given of [{}, { localSteps: 7, partitions: 3, feeds: 3, parameters: { outerMomentum: 0.5 } }]) {
      const scenario = resolveScenario({
        name: 'brief',
        limits: { samples: 1000 },
        exchange: { ...given, strategy },
      } as ScenarioDefinition);
      const planned = await manifestOf(scenario, folder);
      const json = manifestJson(planned);
      expect(await saved(JSON.stringify(json))).toEqual(planned);
      expect(json).toMatchObject({ training: { learningRate: 0.1, batchSize: 32, optimizer: 'sgd', weightDecay: 0 } });
      if (strategy === 'adaptive' && !('localSteps' in given))
        expect(Object.keys(json.exchange)).toEqual(['strategy', 'budgetBytesPerSecond', 'topology', 'latticeBits']);
    }
  },
);
