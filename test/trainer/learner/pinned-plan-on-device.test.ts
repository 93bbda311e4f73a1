/** @module-tag slow */

import { expect, test } from 'vitest';
import { noiseFor } from '../../../bin/doctor/trial-training.ts';
import type { RoundRunner } from '../../../peer/learner/whole/round-runner.ts';
import type { ExchangeSetting } from '../../../peer/replica/publishing/publisher.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { VirtualClock } from '../../../src/support/virtual-clock.ts';
import { type BackendName, isGpu } from '../../../trainer/compute/compute.ts';
import { createCompute } from '../../../trainer/compute/tensorflow-compute.ts';
import { evaluationSamples } from '../../../trainer/data/sampling/evaluation-samples.ts';
import { createTrainerRunner } from '../../../trainer/learner/trainer.ts';
import { tensorflowFolder } from '../../../trainer/machine/tensorflow-home.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { type Network, network as networkOf } from '../../../trainer/models/network.ts';
import { transformer } from '../../../trainer/models/transformer.ts';
import { taskOf } from '../../../trainer/tasks/tasks.ts';
import { describeOn, tensorflow } from '../../support/backends.ts';
import { savedStateOf } from '../../support/checkpoints.ts';
import { testManifest } from '../../support/manifest.ts';

const ORIGIN = 'peer-0/0000000000000000';

const pictures = networkOf([12, 12, 3], ({ Conv2D, BatchNormalization, MaxPooling2D, Flatten, Dense }, input) => {
  const seen = BatchNormalization(Conv2D(input, { filters: 8, kernelSize: 3, activation: 'relu' }));
  return Dense(Flatten(MaxPooling2D(seen)), { units: 10 });
});
/** The model of the `gpt-char` scenario, for GPUs. */
const characters = transformer({ vocabulary: 65, context: 64, width: 128, heads: 4, blocks: 4 });
const fewerCharacters = transformer({ vocabulary: 65, context: 16, width: 64, heads: 2, blocks: 1 });

async function trainerOn(backend: BackendName, network: Network, sections: Partial<Manifest>) {
  const spec = modelSpecOf(network.toJSON());
  const manifest = testManifest({ ...sections, model: { name: 'noise', topology: { ...spec.topology } } });
  const dataset = noiseFor(spec);
  const task = taskOf({ name: dataset.task });
  const compute = await createCompute({ topology: spec.topology, task, backend, tensorflowFolder: tensorflowFolder() });
  const samples = evaluationSamples(dataset, 10, seededRandom(1));
  const clock = new VirtualClock(1_790_000_000_000);
  const init = { manifest, shard: 0, origin: ORIGIN, checkpoint: null };
  return createTrainerRunner({ compute, dataset, samples, clock }, init);
}

const round = (trainer: RoundRunner, setting: Partial<ExchangeSetting>) =>
  trainer.round({
    arrived: [],
    members: 1,
    swarmSamples: 0,
    ownSamples: 0,
    delayRounds: 1,
    setting: { localSteps: 2, partitions: exchange.partitions, density: 0.9, ...setting },
  });

/** Returns the shared weights plus the residual. */
function latentOf(trainer: RoundRunner): Float32Array {
  const { values } = trainer.sumState();
  return savedStateOf(trainer).residual.map((value, i) => value + values[i]! * 2 ** -24);
}

const farthest = (values: Float32Array, others: Float32Array | Int32Array, unit = 1) =>
  values.reduce((most, value, i) => Math.max(most, Math.abs(value - others[i]! * unit)), 0);

const { training, exchange } = testManifest();
/** Muon equalizes all singular values, which amplifies rounding errors in the smallest ones. */
const forTransformers = {
  ...training,
  batchSize: 1,
  optimizer: 'muon',
  momentum: 0.9,
  weightDecay: 0.1,
  learningRate: 0.01,
};

describeOn(['webgpu', tensorflow], 'a pinned plan', (backend) => {
  test.each([
    ['a convolutional network', pictures, { ...training, batchSize: 4, clipNorm: 0.5, l1: 1e-4 }, 1e-5],
    ['a transformer', isGpu(backend) ? characters : fewerCharacters, { ...training, batchSize: 1, clipNorm: 1 }, 1e-5],
    ['a small one with Muon', fewerCharacters, forTransformers, 1e-2],
  ])('matches a trainer on cpu: %s', async (_name, model, training, tolerance) => {
    const sections = { training, exchange: { ...exchange, lookahead: 1 as const } };
    const device = await trainerOn(backend, model, sections);
    const oracle = await trainerOn('cpu', model, sections);
    const start = oracle.sumState().values;
    // A software adapter takes seconds per step.
    const [rounds, localSteps] = model === pictures ? [2, 2] : [1, 1];
    for (let n = 0; n < rounds; n++) {
      const ours = await round(device, { localSteps });
      const theirs = await round(oracle, { localSteps });
      expect(ours.loss).toBeCloseTo(theirs.loss, 4);
      expect(ours.residualShare).toBeCloseTo(theirs.residualShare!, 2);
      const expected = latentOf(oracle);
      const way = farthest(expected, start, 2 ** -24);
      const apart = farthest(latentOf(device), expected);
      // Native TensorFlow sums in a different order.
      expect(apart / way).toBeLessThan(backend.startsWith('tensorflow') ? 10 * tolerance : tolerance);
    }
  });
});
