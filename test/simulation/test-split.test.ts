import { expect, test } from 'vitest';
import { runVirtualPeers } from '../../runner/simulator/virtual-swarm.ts';
import { inlineTrainers } from '../../runner/simulator/virtual-trainers.ts';
import { seededRandom } from '../../src/support/random.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import type { Dataset } from '../../trainer/data/dataset.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { withValidation } from '../../trainer/data/sampling/validation.ts';
import { swarmConfigOf } from '../../trainer/learner/swarm-config-of.ts';
import { trainerSetupOf } from '../../trainer/learner/trainer.ts';
import type { ScenarioDefinition } from '../../trainer/resolver/define-scenario.ts';
import { SteppedTrainer } from '../support/stepped-trainer.ts';
import { fourPeers, prepared } from './small-swarm.ts';

const digits = digitsDataset({ seed: 1, train: 800, test: 64 });
const other = digitsDataset({ seed: 2, train: 1, test: 48 }).test;
/** The same training split, with other test images and wrong test labels. */
const otherTest: Dataset = {
  ...digits,
  test: { count: other.count, labels: other.labels!.map((label) => (label + 1) % 10), read: other.read.bind(other) },
};

/** Trains at a learning rate at which the guard has work to do. */
async function train(dataset: Dataset, training: object = {}) {
  const { manifest, compute } = await prepared({
    ...fourPeers,
    name: 'test-split',
    model: 'mlp-64',
    training: { learningRate: 0.8, ...training },
    exchange: { strategy: 'ako', partitions: 8 },
    target: { value: null },
    limits: { samples: 6_400 },
  });
  const samples = evaluationSamples(dataset, 16, seededRandom(1));
  const { reports, events } = await runVirtualPeers(
    inlineTrainers(() => trainerSetupOf({ compute, dataset, samples }, manifest)),
    { config: swarmConfigOf(manifest), link: { latencyMs: 1 }, model: { stepMs: 5, evaluationMs: 5 } },
  ).finally(() => compute.dispose());
  const discards = events.some((event) => event.type === 'warning' && event.code === 'UPDATE_DISCARDED');
  return { fingerprint: reports[0]!.fingerprint, discards };
}

test('the test labels do not decide which updates are discarded', async () => {
  const right = await train(digits);
  expect(right.discards).toBe(true);
  expect(await train(otherTest)).toEqual(right);
});

test('a study can turn the guard off', async () => {
  expect((await train(digits, { guard: false })).discards).toBe(false);
});

test.each<[string, Partial<ScenarioDefinition>, (trainer: SteppedTrainer) => Promise<unknown>]>([
  [
    'compression to an allowed loss',
    { compression: { enabled: true, goal: '10 points', distillation: 20 }, evaluation: { samples: 32 } },
    (trainer) => trainer.evaluate('final', 0),
  ],
  ['a rollback after a failure', {}, (trainer) => trainer.rollBack()],
])('the test split does not change the model file of %s', async (_, definition, end) => {
  const { manifest, compute } = await prepared({
    ...fourPeers,
    name: 'test-split',
    target: { value: null },
    limits: { samples: 6_400 },
    ...definition,
  });
  const files: Uint8Array[] = [];
  for (const all of [digits, otherTest]) {
    const dataset = manifest.data.validation ? withValidation(all, manifest.seed, manifest.data.validation) : all;
    const samples = evaluationSamples(dataset, 16, seededRandom(1));
    const trainer = await SteppedTrainer.start(trainerSetupOf({ compute, dataset, samples }, manifest));
    for (let evaluation = 0; evaluation < 4; evaluation++) {
      await trainer.train(8);
      await trainer.evaluate('subset', 0);
    }
    await end(trainer);
    files.push(await trainer.modelFile());
  }
  compute.dispose();
  expect(files[0]!.length < 784 * 12).toBe(manifest.compression.enabled);
  expect(Buffer.compare(files[0]!, files[1]!)).toBe(0);
});
