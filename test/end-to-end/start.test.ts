/** @module-tag slow */
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import type { PeerEvent } from '../../peer/events/events.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { encodeContainer } from '../../trainer/formats/mur/encode-container.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';
import { trainedContainer } from '../support/trained-container.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();

beforeAll(async () => {
  const dense = (units: number, config: object) => ({ class_name: 'Dense', config: { units, ...config } });
  const layers = [dense(24, { activation: 'relu', batch_input_shape: [null, 784] }), dense(10, {})];
  const { topology } = modelSpecOf({ class_name: 'Sequential', config: { layers } });
  const container = await trainedContainer(topology, digitsDataset({ seed: 1, train: 1500, test: 500 }), 300);
  await workplace.write('trained.mur', encodeContainer(container));
});

test('a run starts from a model file, which is copied next to its manifest', async () => {
  const set = ['--set', 'start=trained.mur', '--set', 'target.value=0.7'];
  const ended = await workplace.run('run', 'small.mjs', '--json', '--peers', '1', '--out', 'real', ...set);
  expect(ended.status, ended.stderr).toBe(0);
  const [name] = await readdir(workplace.path('real'));
  const folder = join(workplace.path('real'), name!);
  // From random weights, this accuracy takes about 5,000 samples.
  const events = (await readFile(join(folder, 'events.jsonl'), 'utf8')).trimEnd().split('\n');
  const first = events.map((line) => JSON.parse(line) as PeerEvent).find(({ type }) => type === 'evaluation');
  expect(first).toMatchObject({ accuracy: expect.toSatisfy((accuracy: number) => accuracy > 0.65) });
  const { start } = JSON.parse(await readFile(join(folder, 'manifest.json'), 'utf8'));
  expect(start).toEqual({
    path: 'start.mur',
    sha256: expect.stringMatching(/^[0-9a-f]{64}$/),
    keepsPreprocessing: true,
  });

  // Another machine gets the manifest without its start file, and then with a modified one.
  await mkdir(workplace.path('elsewhere'));
  const manifest = await workplace.write('elsewhere/manifest.json', await readFile(join(folder, 'manifest.json')));
  const peer = ['peer', '--run', manifest, '--listen', '/ip4/127.0.0.1/tcp/0'];
  const alone = await workplace.run(...peer);
  expect(alone.stderr).toMatch(
    /^murmur: \S+start.mur: start: cannot be read \(ENOENT\); copy the start file [^\n]+\n$/,
  );
  expect(alone.status).toBe(2);
  const changed = await readFile(join(folder, 'start.mur'));
  await writeFile(
    workplace.path('elsewhere/start.mur'),
    Buffer.concat([changed.subarray(0, -1), Buffer.of(changed.at(-1)! ^ 1)]),
  );
  expect((await workplace.run(...peer)).status).toBe(2);
  await rm(workplace.path('elsewhere'), { recursive: true });
});

test('a start file for a different model is rejected before any peer starts', async () => {
  const ended = await workplace.run('run', 'quickstart', '--set', 'start=trained.mur');
  const message =
    "dense_1 has units 24 in the start file but 100 in the run's model; use the same model in both, or set newHead=true to keep the rest of the model and train a new output layer";
  expect(ended.stderr).toBe(`murmur: start: ${message}\n`);
  expect([ended.status, ended.stdout]).toEqual([2, '']);
});
