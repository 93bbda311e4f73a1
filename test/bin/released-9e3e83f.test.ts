import { cp, readdir, readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { readManifest } from '../../trainer/run/manifest-file.ts';
import { compressionOf } from '../api/scenario-runs.ts';
import { Workplace } from '../end-to-end/workplace.ts';

/** Written by the release's own commands. */
const sample = (name: string) => fileURLToPath(new URL(`../released/9e3e83f/${name}`, import.meta.url));
const workplace = new Workplace();

/** The losses of both peers from a quarter of the run to the end of gradual pruning. */
async function lossesWhilePruning(log: string) {
  const lines = (await readFile(log, 'utf8')).trim().split('\n');
  return lines
    .map((line) => JSON.parse(line))
    .filter(({ type, swarmSamples }) => type === 'evaluation' && swarmSamples >= 750 && swarmSamples < 1800)
    .map(({ index, swarmSamples, loss }) => [index, swarmSamples, loss]);
}

test('the scenario gives the same manifest and the same training', async () => {
  const flags = ['--mode', 'simulated', '--set', 'limits.seconds=3600', '--out', 'again', '--json'];
  const { stdout } = await workplace.run('run', sample('tiny.mjs'), ...flags);
  const [folder] = await readdir(workplace.path('again'));
  const written = (name: string) => workplace.path(`again/${folder}/${name}`);
  const manifests = await Promise.all([written, sample].map((place) => readManifest(place('manifest.json'))));
  expect(manifests[0]).toEqual(manifests[1]);
  const losses = await lossesWhilePruning(written('events.jsonl'));
  expect(losses.length).toBeGreaterThan(10);
  expect(losses).toEqual(await lossesWhilePruning(sample('events.jsonl')));
  // After gradual pruning, the release let the mask drift to a density of 0.55, where the scenario asks for 0.5.
  const saved = await compressionOf(written(JSON.parse(stdout).peers[0].file));
  expect(saved.levels).toBe((await compressionOf(sample('0.mur'))).levels);
  expect(saved.density).toBeGreaterThan(0.49);
  expect(saved.density).toBeLessThanOrEqual(0.51);
});

test('the event log is reported, although it has the digest of that release', async () => {
  const run = ['--run', sample('manifest.json'), '--json'];
  const { stdout, status } = await workplace.run('report', sample('events.jsonl'), ...run);
  expect(status).toBe(3);
  expect(JSON.parse(stdout)).toMatchObject({ peers: [{}, {}], fingerprintsEqual: true });
});

test('a peer resumes from the AdamW checkpoint', async () => {
  await cp(sample('state'), workplace.path('state'), { recursive: true });
  const files = ['--run', sample('alone.json'), '--state', 'state', '--models', 'out'];
  const peer = workplace.start('peer', ...files, '--listen', '/ip4/127.0.0.1/tcp/0', '--json');
  expect((await peer.ended).status).toBe(3);
  expect(peer.event('restored')).toMatchObject({ samples: 3008 });
  expect(await readdir(workplace.path('out'))).toEqual(['0.mur']);
});

test('a scenario that is planned again resumes from the checkpoint', async () => {
  await cp(sample('state'), workplace.path('planned'), { recursive: true });
  await workplace.run('plan', sample('tiny.mjs'), '--peers', '1');
  const files = ['--run', 'manifest.json', '--state', 'planned'];
  const peer = workplace.start('peer', ...files, '--listen', '/ip4/127.0.0.1/tcp/0', '--json');
  expect((await peer.ended).status).toBe(3);
  expect(peer.event('restored')).toMatchObject({ samples: 3008 });
});
