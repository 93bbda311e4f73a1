import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { tf } from '../../../api/index.ts';
import { manifestDigest } from '../../../src/config/run-identity.ts';
import { manifestSchema } from '../../../trainer/manifest.ts';
import { resolveScenario, type ScenarioDefinition } from '../../../trainer/resolver/define-scenario.ts';
import { ignoredSettingsWarnings } from '../../../trainer/resolver/ignored-settings.ts';
import { manifestOf, requireData } from '../../../trainer/resolver/manifest.ts';
import { failureOf } from '../../support/failures.ts';
import { PLAIN_SGD } from '../../support/manifest.ts';

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(`${tmpdir()}/murmur-manifest-`);
});
afterAll(() => rm(folder, { recursive: true }));

const manifest = (more: Partial<ScenarioDefinition> = {}, working = '/') => {
  const least = { name: 'least', model: 'mlp-100', target: { value: 0.9 }, limits: { samples: 100_000 } };
  return manifestOf(resolveScenario({ ...least, ...more }), working);
};

describe('the manifest of a scenario', () => {
  test('is valid, and evaluates 25 times a run where the scenario does not say', async () => {
    const made = await manifest();
    expect(manifestSchema.parse(made)).toEqual(made);
    expect(made.evaluation.everySamples).toBe(4000);
    expect((await manifest({ limits: { samples: 3 } })).evaluation.everySamples).toBe(1);
    expect((await manifest({ evaluation: { everySamples: 7 } })).evaluation.everySamples).toBe(7);
  });

  test('has every training setting', async () => {
    const usual = {
      batchSize: 32,
      learningRate: 0.1,
      momentum: 0.9,
      schedule: 'cosine',
      clipNorm: null,
      l1: 0,
      ...PLAIN_SGD,
    } as const;
    expect((await manifest()).training).toEqual(usual);
    const training = {
      optimizer: 'adamw',
      learningRate: 0.003,
      weightDecay: 0.1,
      beta2: 0.95,
      warmup: 0.05,
      clipNorm: null,
    };
    expect((await manifest({ training })).training).toEqual({ ...usual, ...training });
  });

  test('is made where no peer has its data, and asks for what a look at them would tell', async () => {
    expect((await manifest({ data: { kind: 'mnist', shards: 'own' } })).data).toMatchObject({ path: null });
    const images = manifest({ data: { kind: 'images', shards: 'own' } });
    expect((await failureOf(images, 'CONFIG_INVALID')).failure).toMatchObject({ field: 'data.path' });
    const empty = manifest({ data: { kind: 'mnist', shards: 'own', path: folder } });
    expect((await failureOf(empty, 'DATA_MISSING')).failure).toMatchObject({ path: folder });
  });

  test('counts the samples of all peers, also where the scenario counts those of each', async () => {
    const each = { peers: 8, limits: { samples: 1000, per: 'peer' } } as const;
    const { limits, evaluation } = await manifest(each);
    expect(limits).toEqual({ samples: 8000, seconds: null });
    expect(evaluation.everySamples).toBe(320);
    expect((await manifest({ ...each, evaluation: { everySamples: 500 } })).evaluation.everySamples).toBe(4000);
  });

  test('has only the settings of its strategy, with their defaults', async () => {
    const common = { topology: 'auto', feeds: 6, latticeBits: 24 };
    const exchanges = [{}, { strategy: 'dense' }, { strategy: 'none', localSteps: 8 }, { strategy: 'ako' }] as const;
    expect(await Promise.all(exchanges.map(async (exchange) => (await manifest({ exchange })).exchange))).toEqual([
      { ...common, strategy: 'adaptive', budgetBytesPerSecond: null, untrusted: false },
      { ...common, strategy: 'dense', contribution: 'mean' },
      { ...common, strategy: 'none', localSteps: 8 },
      { ...common, strategy: 'ako', contribution: 'mean', staleness: 32 },
    ]);
  });

  test('is the same for a model of any form and number in the process', async () => {
    const build = () =>
      tf.sequential({
        layers: [
          tf.layers.dense({ units: 100, activation: 'relu', inputShape: [784] }),
          tf.layers.dense({ units: 10, activation: 'softmax' }),
        ],
      });
    const [built, made] = [await manifest({ model: build() }), await manifest({ model: build })];
    expect(manifestDigest(built)).toBe(manifestDigest(made));
    expect(built.model.topology).toEqual((await manifest()).model.topology);
  });

  test('tells of a model function that throws, and of an unknown name', async () => {
    const model = () => {
      throw new Error('no such layer\nat line 3');
    };
    const field = 'model';
    await expect(manifest({ model })).rejects.toMatchObject({
      failure: { code: 'CONFIG_INVALID', field, problem: 'the model function threw no such layer' },
    });
    await expect(manifest({ model: 'lenet-5000' })).rejects.toMatchObject({
      failure: { code: 'CONFIG_INVALID', field },
    });
  });

  test('has an absolute data path that exists', async () => {
    const path = basename(folder);
    const made = await manifest({ data: { kind: 'mnist', path } }, dirname(folder));
    expect(made.data.path).toBe(folder);
    await expect(manifest({ data: { kind: 'mnist', path: 'absent' } }, folder)).rejects.toMatchObject({
      failure: { code: 'DATA_MISSING', field: 'data.path', path: `${folder}/absent` },
    });
    await expect(manifest({ data: { path: folder } })).rejects.toMatchObject({
      failure: { code: 'CONFIG_INVALID', field: 'data.path' },
    });
  });
});

test('peers that cannot cover all classes with labelsPerPeer are refused, but one peer is not', async () => {
  const check = async (peers: number) => {
    const scenario = resolveScenario({
      name: 'few',
      peers,
      data: { train: 100, test: 10, labelsPerPeer: 2 },
      limits: { samples: 1 },
    });
    return requireData(await manifestOf(scenario, '.'));
  };
  await expect(check(4)).rejects.toThrow(
    '4 peers with 2 labels each cannot cover 10 classes; raise it to 3, or use 5 peers',
  );
  for (const peers of [1, 5]) await expect(check(peers)).resolves.toMatchObject({ notes: [] });
});

test('a setting that says how to compress enables compression, unless that is switched off', () => {
  const resolve = (compression: object) => resolveScenario({ name: 'small', compression, limits: { samples: 1 } });
  expect(resolve({ density: 0.2 }).compression.enabled).toBe(true);
  expect(ignoredSettingsWarnings(resolve({ enabled: false, density: 0.2 }))).toEqual([
    'compression.density has no effect unless compression.enabled is true',
  ]);
});
