import { expect, test } from 'vitest';
import { openCheckpoint } from '../../../peer/checkpoint/checkpoint-format.ts';
import { copyOfBytes } from '../../../src/support/spool.ts';
import { testManifest } from '../../support/manifest.ts';
import type { SteppedTrainer } from '../../support/stepped-trainer.ts';
import { compute, trainerOf } from './trainers.ts';

const manifest = testManifest({ training: { optimizer: 'adamw', learningRate: 0.01 } });

async function step(learner: SteppedTrainer, from: Float32Array | null) {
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
    scale: { weight: 1, peers: 1 },
    synced: { low: 0, high: compute.layout.size },
  });
  return upload!.values;
}

test('a checkpoint of the default exchange restores the optimizer state and the position in the data', async () => {
  const trainer = await trainerOf(0, manifest);
  const weights = await step(trainer, null);
  const resumed = await trainerOf(0, manifest, { checkpoint: await trainer.checkpoint() });
  const next = await step(trainer, weights);
  expect(await step(resumed, weights)).toEqual(next);
  expect(await step(await trainerOf(0, manifest), weights)).not.toEqual(next);
});

test("a checkpoint restores a pruner's scores", async () => {
  const pruned = testManifest({ compression: { enabled: true, density: 0.5, pruner: 'movement' } });
  const scoresOf = async (trainer: SteppedTrainer) =>
    Buffer.from(copyOfBytes(openCheckpoint(await trainer.checkpoint(), 0).methods.learner));
  const trainer = await trainerOf(0, pruned);
  const initial = await scoresOf(trainer);
  await step(trainer, null);
  const resumed = await scoresOf(await trainerOf(0, pruned, { checkpoint: await trainer.checkpoint() }));
  expect(resumed.equals(initial)).toBe(false);
  expect(resumed.equals(await scoresOf(trainer))).toBe(true);
});
