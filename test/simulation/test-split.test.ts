import { expect, test } from 'vitest';
import { runVirtualPeers } from '../../runner/simulator/virtual-swarm.ts';
import { inlineTrainers } from '../../runner/simulator/virtual-trainers.ts';
import { seededRandom } from '../../src/support/random.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { swarmConfigOf } from '../../trainer/learner/swarm-config-of.ts';
import { trainerSetupOf } from '../../trainer/learner/trainer.ts';
import { fourPeers, prepared } from './small-swarm.ts';

const digits = digitsDataset({ seed: 1, train: 800, test: 64 });

/** Trains at a learning rate at which the guard has work to do. */
async function train(labelShift: number, training: object = {}) {
  const { manifest, compute } = await prepared({
    ...fourPeers,
    name: 'test-split',
    model: 'mlp-64',
    training: { learningRate: 0.8, ...training },
    exchange: { strategy: 'ako', partitions: 8 },
    target: { value: null },
    limits: { samples: 6_400 },
  });
  const { count, labels } = digits.test;
  const shifted = labels!.map((label) => (label + labelShift) % 10);
  const dataset = { ...digits, test: { count, labels: shifted, read: digits.test.read.bind(digits.test) } };
  const samples = evaluationSamples(dataset, 16, seededRandom(1));
  const { reports, events } = await runVirtualPeers(
    inlineTrainers(() => trainerSetupOf({ compute, dataset, samples }, manifest)),
    { config: swarmConfigOf(manifest), link: { latencyMs: 1 }, model: { stepMs: 5, evaluationMs: 5 } },
  ).finally(() => compute.dispose());
  const discards = events.some((event) => event.type === 'warning' && event.code === 'UPDATE_DISCARDED');
  return { fingerprint: reports[0]!.fingerprint, discards };
}

test('the test labels do not decide which updates are discarded', async () => {
  const right = await train(0);
  expect(right.discards).toBe(true);
  expect(await train(1)).toEqual(right);
});

test('a study can turn the guard off', async () => {
  expect((await train(0, { guard: false })).discards).toBe(false);
});
