import { expect, test } from 'vitest';
import { StreamedHost } from '../../../peer/learner/hosted-learner.ts';
import { answerCall } from '../../../peer/learner/learner-link.ts';
import { LearnerRunner } from '../../../peer/learner/learner-runner.ts';
import { OwnShard } from '../../../peer/membership/shard-assignment.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { evaluationSamples } from '../../../trainer/data/sampling/evaluation-samples.ts';
import { trainerSetupOf } from '../../../trainer/learner/trainer.ts';
import { checkpointHead } from '../../support/checkpoints.ts';
import { testManifest } from '../../support/manifest.ts';
import { clock, compute, dataset, originOf } from './trainers.ts';

const manifest = testManifest({ training: { optimizer: 'adamw', learningRate: 0.01 } });

async function hostOf(checkpoint: Uint8Array | null) {
  const setup = trainerSetupOf(
    { compute, dataset, samples: evaluationSamples(dataset, 10, seededRandom(1)) },
    manifest,
  );
  const runner = new LearnerRunner(setup, clock, 0);
  const host = new StreamedHost(
    { clock, send: (call) => answerCall(runner, call), pause: async () => {} },
    { ...setup, origin: originOf(0), shard: new OwnShard(0) },
  );
  await host.replica.start(checkpoint);
  return host;
}

async function step({ learner }: StreamedHost, from: Float32Array | null) {
  const changes = {
    replaced: from && { offset: 0, values: from },
    added: [],
    shared: null,
    correction: null,
    phase: { isMixed: false, isDense: false },
  };
  const { upload } = await learner.call('train', {
    ...changes,
    steps: 3,
    swarmSamples: 0,
    site: { weight: 1, peers: 1 },
    synced: { low: 0, high: compute.layout.size },
  });
  return upload!.values;
}

test('a checkpoint of the default exchange restores the optimizer state and the position in the data', async () => {
  const host = await hostOf(null);
  const weights = await step(host, null);
  const resumed = await hostOf((await host.replica.checkpoint(checkpointHead)) as Uint8Array);
  const next = await step(host, weights);
  expect(await step(resumed, weights)).toEqual(next);
  expect(await step(await hostOf(null), weights)).not.toEqual(next);
});
