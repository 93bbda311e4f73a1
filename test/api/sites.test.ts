/** @module-tag slow */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { requireTypicalSite } from '../../trainer/learner/batch-norm.ts';
import { topologyOf } from '../../trainer/models/zoo.ts';
import { openAt } from '../../trainer/resolver/data.ts';
import { pinnedManifest } from '../support/manifest.ts';
import { api } from './scenario-runs.ts';
import { WarmRuns } from './warm-runs.ts';

const runs = new WarmRuns();
const noisy = { spread: 0.8 };
const paths = [4000, 30, 30].map((rows, site) => runs.clusters(`sites/${site}/rows.csv`, rows, noisy).path);
const testPath = runs.clusters('shared.csv', 2000, noisy).path;
const sites = { kind: 'table', path: paths, testPath } as const;
const small = {
  kind: 'table',
  path: [200, 30, 30].map((rows, site) => runs.clusters(`small/${site}/rows.csv`, rows, noisy).path),
  testPath: runs.clusters('small.csv', 100, noisy).path,
} as const;
const limits = { epochs: 2 };
const evaluation = { everySamples: 1e6 };

test('two tiny sites do not spoil the model of a large one, unless all count alike', async () => {
  const accuracyOf = async (peers: number, data: object) =>
    (await runs.run({ peers, data: { ...sites, ...data }, limits: { epochs: 2 }, evaluation })).finalAccuracy!.median;
  const alone = await accuracyOf(1, { path: paths.slice(0, 1) });
  expect(await accuracyOf(3, {})).toBeGreaterThan(alone - 0.01);
  expect(await accuracyOf(3, { weighting: 'equal' })).toBeLessThan(alone - 0.02);
});

test('a list of paths and a folder of sites give the same bits', async () => {
  const short = { peers: 3, limits: { samples: 300 }, evaluation };
  const listed = await runs.run({ ...short, data: small });
  const found = await runs.run({ ...short, data: { ...small, path: join(runs.folder, 'small'), shards: 'own' } });
  expect(readFileSync(found.file)).toEqual(readFileSync(listed.file));
});

test('real peers read their own paths', async () => {
  const samples: number[] = [];
  await runs.run(
    { mode: 'real', data: { ...small, path: small.path.slice(0, 2) }, limits: { samples: 200 } },
    { onEvent: (event) => event.type === 'ready' && samples.splice(event.shard!, 0, event.shardSamples) },
  );
  expect(samples).toEqual([200, 30]);
});

test('one machine in a comparison has the data of all sites', async () => {
  const halves = [0, 1].map(
    (site) =>
      runs.table(`half-${site}.csv`, 200, (random) => ({ x: site + random.normal() / 9, label: `site${site}` })).path,
  );
  const both = runs.write(
    'both.csv',
    halves.map((path, at) => readFileSync(path, 'utf8').split('\n').slice(at).join('\n')).join('\n'),
  );
  const scenario = {
    name: 'halves',
    data: { kind: 'table', path: halves, testPath: both },
    target: { value: 0.99 },
    limits,
  } as const;
  const [compared] = await api.compare(scenario, {
    strategies: ['adaptive', 'one-machine'],
    seeds: 1,
    lengths: [limits.epochs],
    tune: false,
    jobs: 1,
    out: join(runs.folder, 'compared'),
  });
  expect(compared!.systems.map(({ missed }) => missed)).toEqual([0, 0]);
});

test.each([
  ['BatchNormalization', { dirichlet: 0.1 }, true],
  ['BatchNormalization', { path: [0, 1].map((site) => halfOfClasses(site)) }, true],
  ['BatchNormalization', { path: paths.slice(0, 2) }, false],
  ['BatchNormalization', { sizes: [50, 1] as number[] }, false],
  ['LayerNormalization', { dirichlet: 0.1 }, false],
] as const)('%s on shards with %o is refused: %s', async (norm, split, isRefused) => {
  const model = api.network([8], (layers, x) =>
    layers.Dense(layers[norm](layers.Dense(x, { units: 8 })), { units: 8 }),
  );
  const data = { kind: 'table', path: testPath, ...('path' in split && { testPath }), ...split } as const;
  const run = runs.run({ model, data, limits: { samples: 200 }, evaluation });
  if (isRefused) await expect(run).rejects.toThrow(/^model: .*GroupNormalization/);
  else await run;
});

function halfOfClasses(site: number): string {
  const [header, ...rows] = readFileSync(testPath, 'utf8').split('\n');
  return runs.write(`part-${site}.csv`, [header, ...rows.filter((row) => Number(row.at(-1)) % 2 === site)].join('\n'));
}

test('a site can tell from its own labels that batch norm would fail', async () => {
  const { topology } = topologyOf('resnet-8');
  const checkOf = async (path: string, shared?: string) => {
    const manifest = pinnedManifest({ peers: 2, model: { topology }, data: { shards: 'own', testPath: shared } });
    const dataset = await openAt({ kind: 'table', path, testPath, shards: 'own', train: null, test: null }, 1);
    return () => requireTypicalSite(manifest, dataset);
  };
  expect(await checkOf(paths[1]!, testPath)).not.toThrow();
  expect(await checkOf(paths[1]!)).not.toThrow();
  expect(await checkOf(halfOfClasses(0), testPath)).toThrow("lacks 4 of the run's 8 classes");
  const [header, ...rows] = readFileSync(testPath, 'utf8').trim().split('\n');
  const siteWith = (counts: number[]) => {
    const kept = counts.flatMap((count, label) => Array(count).fill(rows.find((row) => row.endsWith(`${label}`))));
    return runs.write(`imbalanced-${counts.length}.csv`, [header, ...kept].join('\n'));
  };
  // All sites may be this imbalanced, although the test set is not.
  expect(await checkOf(siteWith([500, 10, 10, 10, 10, 10, 10, 10]), testPath)).not.toThrow();
  expect(await checkOf(siteWith([500, 60, 8, 1]), testPath)).not.toThrow();
});
