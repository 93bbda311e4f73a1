/** @module-tag slow */

import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { seededRandom } from '../../../src/support/random.ts';
import { digitsDataset } from '../../../trainer/data/builtin/digits.ts';
import type { Dataset } from '../../../trainer/data/dataset.ts';
import { imagePreparation } from '../../../trainer/data/images/normalization.ts';
import { evaluationSamples } from '../../../trainer/data/sampling/evaluation-samples.ts';
import { withValidation } from '../../../trainer/data/sampling/validation.ts';
import { parametersOf } from '../../../trainer/formats/mur/container.ts';
import { readContainer } from '../../../trainer/formats/mur/read-container.ts';
import type { Usage } from '../../../trainer/formats/mur/usage.ts';
import { trainerSetupOf } from '../../../trainer/learner/trainer.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { pinnedManifest } from '../../support/manifest.ts';
import { SteppedTrainer } from '../../support/stepped-trainer.ts';
import { compute, dataset, trainerOf } from './trainers.ts';

test('pruned weights do not train, and the evaluated model is the exported one and fits its budget', async () => {
  const manifest = pinnedManifest({
    exchange: { density: 1 },
    compression: { enabled: true, density: 0.1, levels: 4 },
    target: { replicaBytes: 10_000 },
  });
  const trainer = await trainerOf(0, manifest);
  const start = (await trainer.host.sumState()).values;
  const late = 0.9 * manifest.limits.samples;
  await trainer.train(8, late);
  const changed = (await trainer.host.sumState()).values.filter((value, i) => value !== start[i]);
  expect(changed.length).toBeGreaterThan(0.02 * start.length);
  expect(changed.length).toBeLessThan(0.15 * start.length);
  const { accuracy, replicaBytes } = await trainer.evaluate('whole', late);
  const file = await trainer.modelFile();
  expect(replicaBytes).toBe(file.length);
  expect(file.length).toBeLessThan(start.length / 5);
  const container = await readContainer('file', Readable.from([file]));
  const { whole } = evaluationSamples(dataset, 1, seededRandom(1));
  expect((await compute.evaluate(parametersOf(container), whole)).accuracy).toBeCloseTo(accuracy!, 6);
});

/** Exports a trained replica and checks that its last score is the score of its file. */
async function shippedWith(
  compression: Partial<Manifest['compression']>,
  target: Partial<Manifest['target']> = {},
  from = dataset,
) {
  const manifest = pinnedManifest({ compression, target });
  const samples = evaluationSamples(from, manifest.evaluation.samples, seededRandom(1));
  const trainer = await SteppedTrainer.start(trainerSetupOf({ compute, dataset: from, samples }, manifest));
  await trainer.train(30);
  const { accuracy } = await trainer.evaluate('final', 0);
  const file = await trainer.modelFile();
  const { whole } = evaluationSamples(dataset, 1, seededRandom(1));
  const parameters = parametersOf(await readContainer('file', Readable.from([file])));
  expect((await compute.evaluate(parameters, whole)).accuracy).toBeCloseTo(accuracy!, 6);
  return { accuracy: accuracy!, bytes: file.length, state: await trainer.checkpoint() };
}

/** The validation split of this is enough to show that a model is within a few points. */
const ample = withValidation(
  { ...dataset, train: digitsDataset({ seed: 5, train: 10_000, test: 1 }).train },
  5,
  'train',
);

test('with an allowed loss, the file shrinks within that loss and the last score describes the file', async () => {
  const whole = await shippedWith({}, {}, ample);
  const small = await shippedWith({ enabled: true, goal: '3 points', distillation: 0 }, {}, ample);
  expect(small.bytes).toBeLessThan(whole.bytes / 8);
  expect(small.accuracy).toBeGreaterThan(whole.accuracy - 0.06);
});

test('a student replaces the compressed model if it is smaller, within the allowed loss and on target', async () => {
  const whole = await shippedWith({}, {}, ample);
  const compression = { enabled: true, goal: '3 points', distillation: 200 };
  const shrunk = await shippedWith({ ...compression, distillation: 0 }, {}, ample);
  const student = await shippedWith(compression, {}, ample);
  expect(student.bytes).toBeLessThan(0.8 * shrunk.bytes);
  expect(student.accuracy).toBeGreaterThanOrEqual(whole.accuracy - 0.03);

  const loose = { ...compression, goal: '20 points' };
  const unbound = await shippedWith(loose, {}, ample);
  const value = (unbound.accuracy + whole.accuracy) / 2;
  expect(unbound.accuracy).toBeLessThan(value);
  expect((await shippedWith(loose, { value }, ample)).accuracy).toBeGreaterThanOrEqual(value);
});

test('a stopped peer exports first and then reports the score of the exported model', async () => {
  const manifest = pinnedManifest({ compression: { enabled: true, goal: '20 points' } });
  const samples = evaluationSamples(ample, manifest.evaluation.samples, seededRandom(1));
  const trainer = await SteppedTrainer.start(trainerSetupOf({ compute, dataset: ample, samples }, manifest));
  await trainer.train(30);
  const parameters = parametersOf(await readContainer('file', Readable.from([await trainer.modelFile()])));
  const { loss } = await compute.evaluate(parameters, evaluationSamples(dataset, 1, seededRandom(1)).whole);
  expect((await trainer.evaluate('final', 0)).loss).toBeCloseTo(loss!, 5);
});

test('distillation trains a student to match the full model and leaves the full model unchanged', async () => {
  const budget = { enabled: true, density: 0.03, levels: 4 };
  const whole = await shippedWith({});
  const hasty = await shippedWith({ ...budget, distillation: 1 });
  const student = await shippedWith({ ...budget, distillation: 300 });
  expect(student.bytes).toBeLessThan(whole.bytes / 50);
  expect(student.accuracy).toBeGreaterThan(Math.max(hasty.accuracy + 0.1, whole.accuracy - 0.06));
  expect(Buffer.compare(student.state, whole.state)).toBe(0);
});

test('the model file includes the preprocessing if the input shape does not imply it', async () => {
  const names = Array.from({ length: 10 }, (_, digit) => `digit ${digit}`);
  const usage: Usage = { task: 'classification', preparation: imagePreparation([28, 28], names) };
  const manifest = pinnedManifest();
  const samples = evaluationSamples(dataset, manifest.evaluation.samples, seededRandom(1));
  const named = { ...dataset, preparation: usage.preparation };
  const shipped = async (from: Dataset) =>
    (await SteppedTrainer.start(trainerSetupOf({ compute, dataset: from, samples }, manifest))).modelFile();
  expect(await readContainer('file', Readable.from([await shipped(named)]))).toMatchObject({ usage });
  expect(await readContainer('file', Readable.from([await shipped(dataset)]))).not.toHaveProperty('usage');
});
