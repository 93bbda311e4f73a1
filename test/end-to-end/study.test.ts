/** @module-tag slow */

import { cp, mkdir, readdir, readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import Papa from 'papaparse';
import { beforeAll, expect, test } from 'vitest';
import type { RowResult } from '../../api/index.ts';
import { seededRandom } from '../../src/support/random.ts';
import { readManifest } from '../../trainer/run/manifest-file.ts';
import { acceptedDigests } from '../../trainer/upgrade-manifest.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
const LINK = ['--links=20mbit', '--steps=50ms'];

/** A table of four noisy clusters. Each of its six flags is set in a single row. */
function table(spread = 0.6): string {
  const random = seededRandom('rows');
  const rows = Array.from({ length: 600 }, (_, row) => [
    ...[0, 1, 2, 3, 4, 5].map((flag) => Number(row === 31 + 97 * flag)),
    ...[0, 1, 2, 3].map((column) => (Number(column === row % 4) + spread * random.normal()).toFixed(3)),
    `class ${row % 4}`,
  ]);
  return ['a,b,c,d,e,f,w,x,y,z,label', ...rows].join('\n');
}

beforeAll(async () => {
  await workplace.write('rows.csv', table());
  const scenario = {
    ...{ name: 'rows', peers: 2, mode: 'simulated', model: 'mlp-64', data: { kind: 'table', path: 'rows.csv' } },
    ...{ training: { learningRate: 0.003, batchSize: 8 }, target: { value: 0.65 }, limits: { epochs: 4 } },
  };
  await workplace.write('rows.mjs', `export default ${JSON.stringify(scenario)};`);
});

/** Each further job loads and warms up a thread, which takes longer than these runs. */
async function compared(out: string, ...flags: string[]) {
  const { stdout, stderr } = await workplace.run('compare', 'rows.mjs', '--json', '--jobs=1', '--out', out, ...flags);
  expect(stdout, stderr).not.toBe('');
  const read = (name: string) => readFile(workplace.path(`${out}/compare-rows/${name}`), 'utf8');
  const csv = async (name: string) =>
    Papa.parse<Record<string, string>>(await read(name), { header: true, skipEmptyLines: true }).data;
  const trained = stderr.split('\n').filter((line) => / \(\d+ of \d+/.test(line) && !line.includes('reused'));
  return { result: JSON.parse(stdout), stderr, read, csv, trained };
}

test('one machine is tuned by default, and gives no speed-up while it is clearly mistuned', async () => {
  const flags = ['--strategies=adaptive,one-machine', '--seeds=1', ...LINK];
  const { result, stderr } = await compared('tuned', ...flags);
  const [{ tunedRate, timeToTargetSeconds }] = result.systems;
  expect(tunedRate).toBeGreaterThan(0.01);
  expect(stderr).toContain(`These learning rates were tuned: ${tunedRate} for one-machine.`);
  const untuned = (await compared('tuned', ...flags, '--no-tune')).result;
  expect(untuned.systems[0].timeToTargetSeconds.mean).toBeGreaterThan(2 * timeToTargetSeconds.mean);
  const mistuned = (await compared('tuned', ...flags, '--set=one-machine:training.learningRate=0.0004')).result;
  expect(mistuned).toMatchObject({ reasons: ['BASELINE_MISTUNED'], rows: [{}, { speedUp: null }] });
});

test('one peer is as stable as a swarm at the default rate, with a small batch', async () => {
  const scenario = {
    name: 'noisy',
    mode: 'simulated',
    data: { train: 8000, test: 500 },
    training: { batchSize: 4 },
    limits: { samples: 8000 },
  };
  await workplace.write('noisy.mjs', `export default ${JSON.stringify(scenario)};`);
  const { stdout } = await workplace.run('run', 'noisy.mjs', '--peers=1', '--json');
  expect(JSON.parse(stdout).finalAccuracy.median).toBeGreaterThan(0.8);
});

test("a baseline's settings take effect, and only those that do are listed", async () => {
  const set = [
    'local-sgd:exchange.localSteps=2',
    'local-sgd:exchange.density=0.5',
    'local-sgd:simulation.links.uplinkMbits=5',
  ];
  const flags = ['--strategies=local-sgd', '--seeds=1', '--lengths=8', ...LINK];
  const plain = (await compared('settings', ...flags)).result;
  const { result } = await compared('settings', ...flags, ...set.map((text) => `--set=${text}`));
  expect(result.rows[0].bytes).toBeGreaterThan(4 * plain.rows[0].bytes);
  expect(result.systems[0].settings.exchange).toEqual({
    strategy: 'local-sgd',
    localSteps: 2,
    contribution: 'mean',
    latticeBits: 24,
  });
  expect(result.notes).toContain('The settings of local-sgd are exchange.localSteps=2.');
  expect(result.warnings.join()).toMatch(/exchange.density has no effect.*simulation.links.uplinkMbits has no effect/);
});

test('two processes share the runs of a sweep, whose results are the same with more jobs, and are kept', async () => {
  const flags = [
    '--strategies=adaptive,one-machine',
    '--peers=2,3',
    '--links=1mbit,20mbit',
    '--seeds=2',
    '--lengths=3,12',
    '--no-tune',
    '--set=training.learningRate=0.01',
  ];
  const [sweep, other] = await Promise.all([compared('sweep', ...flags), compared('sweep', ...flags)]);
  expect(other.result).toEqual(sweep.result);
  expect(sweep.result.map(({ peers, link }: { peers: number; link: string }) => `${peers} ${link}`)).toEqual([
    '2 1mbit',
    '2 20mbit',
    '3 1mbit',
    '3 20mbit',
  ]);
  expect(sweep.result[0].provenance).toMatchObject({
    command: expect.stringContaining('--peers=2,3'),
    seeds: [1, 2],
  });
  expect(await sweep.read('compare.html')).toMatch(/Time to target vs. peers.*Time to target vs. link speed/s);

  const runs = await sweep.csv('runs.csv');
  expect([...sweep.trained, ...other.trained]).toHaveLength(runs.length);
  const counted = runs.filter((run) => run['counted'] === 'true');
  expect(counted.map((run) => run['peers']).join('')).toBe('1122223333');
  expect((await sweep.csv('curves.csv')).length).toBeGreaterThanOrEqual(runs.length);
  // Each seed would hold out other rows, and so drop other flags.
  const manifests = await Promise.all(
    counted.map((run) => readFile(workplace.path(`${run['folder']}/manifest.json`), 'utf8')),
  );
  expect(
    new Set(
      manifests.map((text) =>
        JSON.stringify(JSON.parse(text, (key, value) => (key === 'seed' ? undefined : value)).model),
      ),
    ).size,
  ).toBe(1);
  expect(new Set(manifests.map((text) => JSON.parse(text).data.seed))).toEqual(new Set([1]));

  const [kept] = await readdir(workplace.path('sweep/compare-rows/results'));
  const fresh = await compared('sweep', ...flags.with(1, '--peers=2').with(2, '--links=1mbit'), '--jobs=2', '--fresh');
  expect(fresh.stderr).not.toContain('reused');
  const first = JSON.stringify(sweep.result[0]).replaceAll('=2,3', '=2').replaceAll('=1mbit,20mbit', '=1mbit');
  expect(fresh.result).toEqual(JSON.parse(first));
  expect((await compared('sweep', ...flags.with(1, '--peers=3'))).trained).toEqual([]);
  expect(JSON.parse(await sweep.read(`results/${kept}/compare.json`))).toEqual(sweep.result);

  const repeated = await workplace.run('run', counted.at(-1)!['folder']!);
  expect([repeated.status, repeated.stdout]).toEqual([0, expect.stringContaining('The result is equal to the bit')]);
});

test('a list gives a row for each value, and each system is tuned with the same number of trials', async () => {
  const flags = ['--strategies=one-machine,diloco', '--seeds=1', '--lengths=4', '--tune', '--trials=3'];
  const { result, csv, read } = await compared('values', ...flags, '--set=exchange.localSteps=2,8');
  expect(
    result.rows.map(({ name, tuning }: RowResult) => [name, tuning?.trials, Object.keys(tuning!.chosen).length]),
  ).toEqual([
    ['one-machine', 3, 1],
    ['diloco, exchange.localSteps=2', 3, 3],
    ['diloco, exchange.localSteps=8', 3, 3],
  ]);
  const { training, exchange } = result.systems[2].settings;
  expect(result.rows[2].parameters).toEqual({
    'exchange.localSteps': exchange.localSteps,
    'training.learningRate': training.learningRate,
    'exchange.parameters.outerMomentum': exchange.parameters.outerMomentum,
    'exchange.parameters.outerLearningRate': exchange.parameters.outerLearningRate,
  });
  expect((await csv('runs.csv')).map((run) => run['exchange.localSteps'])).toEqual(['', '2', '8']);
  expect(await csv('trials.csv')).toHaveLength(9);
  expect(await read('figures/time-to-target.svg')).toContain('diloco, exchange.localSteps=8');
});

test('a model that meets the score but not the size ends the search, and the verdict names the size', async () => {
  const { result, trained } = await compared(
    'size',
    '--strategies=adaptive',
    '--seeds=1',
    '--set=target.replicaBytes=500',
    '--set=limits.epochs=8',
  );
  expect(result).toMatchObject({
    reasons: ['FILE_TOO_LARGE'],
    verdict: expect.stringMatching(/has [\d.]+ kB, which exceeds/),
  });
  expect(trained.length).toBeLessThanOrEqual(3);
});

test('a strategy with long rounds shows the length that it has trained', async () => {
  const set = ['--set=exchange.localSteps=400', '--set=training.learningRate=0.02'];
  const { result } = await compared('rounds', '--strategies=local-sgd,one-machine', '--seeds=1', ...set);
  const [alone, row] = result.rows;
  expect(row.lengths[0] / row.samples).toBeCloseTo(1 / 480, 3);
  expect(row.speedUpRange.high).toBeLessThan((1.5 * alone.seconds.mean) / row.seconds.mean);
});

test('a repetition names the input that has changed, and finds data that has moved', async () => {
  await workplace.write('own.csv', table());
  // SGD ignores beta2, so the first run has a warning that its repetition lacks.
  const scenario =
    "import rows from './rows.mjs'; export default { ...rows, training: { ...rows.training, beta2: 0.5 } };";
  await workplace.write('beta2.mjs', scenario);
  await workplace.run('run', 'beta2.mjs', '--data=own.csv', '--out=first', '--set=exchange.strategy=dgc');
  const [name] = await readdir(workplace.path('first'));
  await mkdir(workplace.path('moved'));
  await cp(workplace.path('own.csv'), workplace.path('moved/own.csv'));
  await workplace.write('own.csv', table(0.7));
  const changed = await workplace.run('run', `first/${name}`);
  expect([changed.status, changed.stdout]).toEqual([
    1,
    expect.stringMatching(/The models differ .* because .*own.csv differs/),
  ]);
  const moved = await workplace.run('run', `first/${name}/manifest.json`, '--data=moved/own.csv');
  expect(moved.stdout).toContain('The result is equal to the bit');
  expect(await workplace.run('run', `first/${name}`, '--seed=2')).toMatchObject({
    status: 2,
    stderr: expect.stringContaining('--seed'),
  });
});

test('a simulated script is repeated from its folder, with the step time that was measured', async () => {
  const script = (goal: number) => `
    import { joinSwarm } from '${new URL('../../dist/api/swarm.js', import.meta.url).href}';
    const w = new Float32Array(8);
    const swarm = await joinSwarm({ tensors: { w } });
    for (let step = 0; step < 30; step++) {
      w[step % 8] += 0.5 * (${goal} - w[step % 8]);
      await swarm.step();
      await swarm.log({ loss: w.reduce((sum, value) => sum + (${goal} - value) ** 2, 0) });
    }
    await swarm.finish();`;
  await workplace.write('fit.mjs', script(1));
  await workplace.write(
    'script.mjs',
    `export default ${JSON.stringify({ command: [process.execPath, 'fit.mjs'], peers: 2, mode: 'simulated' })};`,
  );
  await workplace.run('run', 'script.mjs', '--out=script');
  const folder = `script/${(await readdir(workplace.path('script')))[0]}`;
  expect((await workplace.run('run', folder)).stdout).toContain('The result is equal to the bit');
  await workplace.write('fit.mjs', script(2));
  expect((await workplace.run('run', folder)).stdout).toMatch(/The events differ .* because .*fit.mjs differs/);
});

test('a stored run with manifest 3 and inputs 1 is repeated with the same settings', async () => {
  const sample = fileURLToPath(new URL('../released/manifest-3', import.meta.url));
  const { stdout, stderr } = await workplace.run('run', sample, '--json');
  const manifest = await readManifest(`${sample}/manifest.json`);
  const recorded = (await readFile(`${sample}/digest.txt`, 'utf8')).trim();
  expect([JSON.parse(stdout).manifest, recorded], stderr).toEqual(acceptedDigests(manifest));
});
