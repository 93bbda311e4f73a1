import { seededRandom } from '../../../src/support/random.ts';
import { createCompute } from '../../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { digitsDataset } from '../../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../../trainer/data/sampling/evaluation-samples.ts';
import { trainerSetupOf } from '../../../trainer/learner/trainer.ts';
import { pinnedManifest } from '../../support/manifest.ts';
import { SteppedTrainer, type SteppedTrainerInit } from '../../support/stepped-trainer.ts';

/** Shared by all tests in the process. */
export const compute = await createCompute({ topology: pinnedManifest().model.topology, backend: 'wasm' });
export const dataset = digitsDataset({ seed: 5, train: 600, test: 200 });

export function trainerOf(shard: number, manifest = pinnedManifest(), former: SteppedTrainerInit = {}) {
  const samples = evaluationSamples(dataset, manifest.evaluation.samples, seededRandom(1));
  return SteppedTrainer.start(trainerSetupOf({ compute, dataset, samples }, manifest), { shard, ...former });
}
