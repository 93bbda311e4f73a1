/** @module-tag slow */

import { expect, test } from 'vitest';
import { noiseFor } from '../../../bin/doctor/trial-training.ts';
import type { BackendName } from '../../../src/config/backends.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { isGpu } from '../../../trainer/compute/compute.ts';
import { createCompute } from '../../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { evaluationSamples } from '../../../trainer/data/sampling/evaluation-samples.ts';
import { trainerSetupOf } from '../../../trainer/learner/trainer.ts';
import { tensorflowFolder } from '../../../trainer/machine/tensorflow-home.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { type Network, network as networkOf } from '../../../trainer/models/network.ts';
import { transformer } from '../../../trainer/models/transformer.ts';
import { taskOf } from '../../../trainer/tasks/tasks.ts';
import { describeOn, isEmulated, tensorflow } from '../../support/backends.ts';
import { pinnedManifest } from '../../support/manifest.ts';
import { SteppedTrainer } from '../../support/stepped-trainer.ts';

const images = networkOf([12, 12, 3], ({ Conv2D, BatchNormalization, MaxPooling2D, Flatten, Dense }, input) => {
  const seen = BatchNormalization(Conv2D(input, { filters: 8, kernelSize: 3, activation: 'relu' }));
  return Dense(Flatten(MaxPooling2D(seen)), { units: 10 });
});
/** The model of the `gpt-char` scenario, for GPUs. */
const characters = transformer({ vocabulary: 65, context: 64, width: 128, heads: 4, blocks: 4 });
const fewerCharacters = transformer({ vocabulary: 65, context: 16, width: 64, heads: 2, blocks: 1 });

async function trainerOn(backend: BackendName, network: Network, sections: Partial<Manifest>) {
  const spec = modelSpecOf(network.toJSON());
  const manifest = pinnedManifest({ ...sections, model: { name: 'noise', topology: { ...spec.topology } } });
  const dataset = noiseFor(spec);
  const task = taskOf({ name: dataset.task });
  const compute = await createCompute({ topology: spec.topology, task, backend, tensorflowFolder: tensorflowFolder() });
  const samples = evaluationSamples(dataset, 10, seededRandom(1));
  return SteppedTrainer.start(trainerSetupOf({ compute, dataset, samples }, manifest));
}

/** Returns the shared weights plus the residual. */
function latentOf({ host: { accumulator } }: SteppedTrainer): Float32Array {
  return accumulator.residual.map((value, i) => value + accumulator.sum.values[i]! * accumulator.unit);
}

const farthest = (values: Float32Array, others: Float32Array | Int32Array, unit = 1) =>
  values.reduce((most, value, i) => Math.max(most, Math.abs(value - others[i]! * unit)), 0);

const { training, exchange } = pinnedManifest();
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
  const largest = isGpu(backend) && !isEmulated(backend) ? characters : fewerCharacters;

  test.each([
    ['a convolutional network', images, { ...training, batchSize: 4, clipNorm: 0.5, l1: 1e-4 }, 1e-5],
    ['a transformer', largest, { ...training, batchSize: 1, clipNorm: 1 }, 1e-5],
    ['a small one with Muon', fewerCharacters, forTransformers, 1e-2],
  ])('matches a trainer on cpu: %s', async (_name, model, training, tolerance) => {
    // A software adapter takes seconds per step.
    const [rounds, localSteps] = model === images ? [2, 2] : [1, 1];
    const sections = { training, exchange: { ...exchange, localSteps, density: 0.9 } };
    const device = await trainerOn(backend, model, sections);
    const oracle = await trainerOn('cpu', model, sections);
    const start = oracle.host.accumulator.sum.values.slice();
    for (let n = 0; n < rounds; n++) {
      const ours = await device.round();
      const theirs = await oracle.round();
      expect(ours.loss).toBeCloseTo(theirs.loss, 4);
      const expected = latentOf(oracle);
      const way = farthest(expected, start, 2 ** -24);
      const apart = farthest(latentOf(device), expected);
      // Native TensorFlow sums in a different order.
      expect(apart / way).toBeLessThan(backend.startsWith('tensorflow') ? 10 * tolerance : tolerance);
    }
  });
});
