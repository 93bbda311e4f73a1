/** @module-tag slow */
import { cp, mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { beforeAll, expect, test } from 'vitest';
import { openCheckpoint } from '../../peer/checkpoint/checkpoint-format.ts';
import { parametersOf } from '../../trainer/formats/mur/container.ts';
import { openContainer } from '../../trainer/machine/container-file.ts';
import { Workplace } from '../end-to-end/workplace.ts';

const workplace = new Workplace();
const released = (path: string) => fileURLToPath(new URL(`../released/${path}`, import.meta.url));
const weightsIn = async (path: string) => parametersOf(await openContainer(path));

function plan(scenario: string, ...settings: string[]) {
  const flags = ['target.value=1', 'limits.samples=3000', ...settings].flatMap((each) => ['--set', each]);
  return workplace.run('plan', scenario, '--peers', '1', ...flags);
}

async function train(state: string, manifest = 'manifest.json') {
  const files = ['--run', manifest, '--state', state, '--models', `${state}-models`];
  const peer = workplace.start('peer', ...files, '--listen', '/ip4/127.0.0.1/tcp/0', '--threads', '1', '--json');
  return { ...(await peer.ended), peer };
}

beforeAll(async () => {
  await plan('small.mjs');
  await train('source');
  await cp(workplace.path('manifest.json'), workplace.path('source.json'));
});

const copyFinishedRun = (state: string) => cp(workplace.path('source'), workplace.path(state), { recursive: true });

test('a finished run continues with higher limits or another target', async () => {
  await copyFinishedRun('longer');
  await plan('small.mjs', 'limits.samples=6000', 'limits.seconds=7200', 'target.value=0.999');
  const { status, peer } = await train('longer');
  expect(status).toBe(3);
  expect(peer.event('restored')).toMatchObject({ samples: 3072 });
  expect(peer.event('finished')).toMatchObject({ report: { samples: 6016 } });
});

test('a peer that cannot write its last checkpoint saves its model, and fails', async () => {
  await mkdir(workplace.path('blocked/checkpoint'), { recursive: true });
  const { status, stderr } = await train('blocked', 'source.json');
  expect(status).toBe(1);
  expect(stderr).toContain('the last checkpoint cannot be written');
  expect(await readdir(workplace.path('blocked-models'))).toEqual(['0.mur']);
});

test('a local run continues from the checkpoints in its folder', async () => {
  await workplace.run('run', 'small.mjs', '--peers=2', '--processes=1', '--set=limits.samples=1000', '--out=local');
  const folder = `local/${(await readdir(workplace.path('local')))[0]}`;
  const manifest = JSON.parse(await readFile(workplace.path(`${folder}/manifest.json`), 'utf8'));
  await workplace.write(
    `${folder}/manifest.json`,
    JSON.stringify({ ...manifest, limits: { samples: 4000, seconds: 600 } }),
  );
  const files = [`--run=${folder}/manifest.json`, `--state=${folder}/state`, `--models=${folder}/replicas`];
  const { stdout } = await workplace.run('peer', ...files, '--listen=127.0.0.1:0', '--shard=0', '--shard=1', '--json');
  expect(stdout.match(/"type":"restored"/g)).toHaveLength(2);
  expect(await readdir(workplace.path(`${folder}/replicas`))).toEqual(['0.mur', '1.mur']);
});

test('any other change is refused with the field and both values', async () => {
  await copyFinishedRun('changed');
  await plan('small.mjs', 'exchange.density=0.5');
  const { status, stderr } = await train('changed');
  expect(status).toBe(2);
  expect(stderr).toContain('exchange.density is 0.5, but the checkpoint was written with 0.05');
});

test('a checkpoint or its state folder starts a run from the saved weights', async () => {
  const saved = await weightsIn(workplace.path('source-models/0.mur'));
  for (const start of ['source/checkpoint', 'source']) {
    expect(await plan('small.mjs', `start=${start}`, 'seed=9')).toMatchObject({ status: 0 });
    expect(await weightsIn(workplace.path('start.mur'))).toEqual(saved);
  }
});

test("a checkpoint of a table takes its preprocessing from its run's data, and says so", async () => {
  const table = (columns: string, row: (at: number) => string) =>
    [columns, ...Array.from({ length: 200 }, (_, at) => row(at))].join('\n');
  const label = (at: number) => (at < 100 ? 'low' : 'high');
  await workplace.write(
    'first.csv',
    table('a,b,label', (at) => `${at / 7},${(at % 13) / 3},${label(at)}`),
  );
  await workplace.write(
    'second.csv',
    table('b,a,label', (at) => `${(at % 11) / 3},${5 + at / 7},${label(at)}`),
  );
  await workplace.write(
    'table.mjs',
    "export default { name: 'table', model: 'linear-mlp-64', data: { kind: 'table' } };",
  );
  await plan('table.mjs', 'data.path=first.csv');
  await train('table');
  const { usage } = await openContainer(workplace.path('table-models/0.mur'));
  expect(usage).toBeDefined();

  const continued = () => plan('table.mjs', 'data.path=second.csv', 'start=table');
  expect((await continued()).stderr).toContain("takes its preprocessing from its run's data");
  const { start } = JSON.parse(await readFile(workplace.path('manifest.json'), 'utf8'));
  expect((await openContainer(workplace.path(start.path))).usage).toEqual(usage);
  await rm(workplace.path('first.csv'));
  expect((await continued()).stderr).toContain("its run's data cannot be found");
});

test('a checkpoint of version 2 can start a run, and accepts higher limits once it is upgraded', async () => {
  const scenario = released('7f0b7f7/tiny.mjs');
  expect(await plan(scenario, `start=${released('7f0b7f7/state/checkpoint')}`)).toMatchObject({ status: 0 });

  const original = released('7f0b7f7/alone.json');
  const { default: manifest } = await import(original, { with: { type: 'json' } });
  await workplace.write('longer.json', JSON.stringify({ ...manifest, limits: { samples: 4096, seconds: 60 } }));
  await cp(released('7f0b7f7/state'), workplace.path('old'), { recursive: true });
  expect((await train('old', 'longer.json')).stderr).toContain('resume once with the original manifest');
  await train('old', original);
  expect((await train('old', 'longer.json')).peer.event('finished')).toMatchObject({ report: { samples: 4176 } });
});

test.each(['checkpoint-3/state', 'checkpoint-4/learner'])('the stored sample %s resumes', async (folder) => {
  const state = dirname(folder);
  await cp(released(folder), workplace.path(state), { recursive: true });
  const { peer } = await train(state, released('7f0b7f7/alone.json'));
  expect(peer.event('restored')).toMatchObject({ samples: 2000 });
});

test('a stored checkpoint with the state of methods resumes on its own data, and on no other', async () => {
  await cp(released('checkpoint-5'), workplace.path('five'), { recursive: true });
  const table = await readFile(workplace.path('five/table.csv'), 'utf8');
  await workplace.write('table.csv', table.replace('low', 'high'));
  const changed = await train('five/state', 'five/manifest.json');
  expect([changed.status, changed.stderr]).toEqual([2, expect.stringContaining('was written for other data')]);
  await workplace.write('table.csv', table);
  const { peer } = await train('five/state', 'five/manifest.json');
  expect(peer.event('finished')).toMatchObject({ report: { samples: 640, accuracy: 1 } });
});

test('a stored checkpoint with an account of shared data resumes', async () => {
  const { data } = openCheckpoint(await readFile(released('checkpoint-6/state/checkpoint')), 0).head;
  const lanes = [14, 14, 13, 13, 13, 13].map((taken, lane) => [lane, 7, taken]);
  expect(data).toEqual({ shares: 1, furtherSteps: 0, handovers: [], sets: [{ size: 80, ordinal: 0, lanes }] });
  await cp(released('checkpoint-6'), workplace.path('six'), { recursive: true });
  await cp(released('checkpoint-5/table.csv'), workplace.path('table.csv'));
  const { peer } = await train('six/state', released('checkpoint-5/manifest.json'));
  expect(peer.event('restored')).toMatchObject({ samples: 640 });
  expect(peer.event('finished')).toMatchObject({ report: { samples: 640, accuracy: 1 } });
});

test('two peers finish a run of the default exchange that 177162f stopped halfway', async () => {
  await cp(released('177162f'), workplace.path('half'), { recursive: true });
  const flags = ['--run', 'half/manifest.json', '--listen', '/ip4/127.0.0.1/tcp/0', '--threads', '1', '--json'];
  const first = workplace.start('peer', ...flags, '--state', 'half/state-0');
  const { addresses } = await first.told('listening');
  const peers = [first, workplace.start('peer', ...flags, '--state', 'half/state-1', '--join', addresses[0]!)];
  await Promise.all(peers.map(({ ended }) => ended));
  expect(peers.map((peer) => peer.event('restored')?.samples)).toEqual([7120, 8912]);
  const [a, b] = peers.map((peer) => peer.event('finished')!.report);
  expect(a!.samples + b!.samples).toBeGreaterThanOrEqual(32_000);
  expect(a!.fingerprint).toBe(b!.fingerprint);
  // The stored model has a loss of 1.136.
  expect(a!.loss).toBeLessThan(1.1);
});
