/** @module-tag slow */
import { dirname, join } from 'node:path';
import * as ownLayers from '@tensorflow/tfjs-layers';
import { expect, test } from 'vitest';
import { loadModel } from '../../api/index.ts';
import { murmur } from '../bin/murmur.ts';
import { api, ScenarioRuns } from './scenario-runs.ts';

const runs = new ScenarioRuns();
const data = runs.clusters('two/rows.csv', 1000, { classes: 2 });

test('a model with one sigmoid output trains with adam, and predicts both classes', async () => {
  const { layers, sequential } = api.tf;
  const hidden = layers.dense({ inputShape: [8], units: 32, activation: 'relu' });
  const model = sequential({ layers: [hidden, layers.dense({ units: 1, activation: 'sigmoid' })] });
  const { file, finalAccuracy } = await runs.run({
    model,
    start: 'weights',
    data,
    training: { optimizer: 'adam' },
    evaluation: { everySamples: 1e6 },
    limits: { epochs: 20 },
  });
  expect(finalAccuracy!.min).toBeGreaterThan(0.9);
  const { stdout } = await murmur(['predict', file, data.path, '--csv']);
  const [header, ...rows] = stdout
    .trim()
    .split(/\r?\n/)
    .map((line) => line.split(','));
  expect(header).toEqual(['row', 'prediction', 'probability_class0', 'probability_class1']);
  for (const [, name, first, second] of rows) {
    expect(Number(first) + Number(second)).toBeCloseTo(1, 5);
    expect(name).toBe(Number(second) > 0.5 ? 'class1' : 'class0');
  }
  expect((await (await loadModel(file)).evaluate(data.path)).accuracy).toBeGreaterThan(0.9);
});

test("a program's own TensorFlow.js builds models beside ours, although their variables have the same names", async () => {
  const modelOf = ({ layers, sequential }: Pick<typeof ownLayers, 'layers' | 'sequential'>, name: string) =>
    sequential({ layers: [layers.dense({ name, inputShape: [8], units: 2 })] });
  modelOf(ownLayers, 'own_first');
  modelOf(api.tf, 'ours_first');
  for (const model of [modelOf(api.tf, 'own_first'), modelOf(ownLayers, 'ours_first')]) {
    const settings = { model, start: 'weights', data, training: { learningRate: 0.05 } } as const;
    expect((await runs.run(settings)).finalAccuracy!.min).toBeGreaterThan(0.6);
  }
});

test('murmur run --data needs no scenario, succeeds without a target, and numbers peers like their files', async () => {
  const flags = ['--peers', '2', '--out', join(runs.folder, 'plain')];
  const { status, stdout } = await murmur(['run', '--data', dirname(data.path), ...flags]);
  expect(status).toBe(0);
  expect(stdout).toMatch(/^ +0 .*finished\n +1 .*finished\n.*^final accuracy +9\d.*replicas.0\.mur/ms);
  expect(stdout).not.toContain('target');
});
