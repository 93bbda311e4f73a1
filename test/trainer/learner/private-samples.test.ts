import { expect, test } from 'vitest';
import { seededRandom } from '../../../src/support/random.ts';
import { copyOfBytes } from '../../../src/support/spool.ts';
import { createCompute } from '../../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { classificationFields, type Dataset, type Split } from '../../../trainer/data/dataset.ts';
import { evaluationSamples } from '../../../trainer/data/sampling/evaluation-samples.ts';
import { trainerSetupOf } from '../../../trainer/learner/trainer.ts';
import { pinnedManifest } from '../../support/manifest.ts';
import { SteppedTrainer } from '../../support/stepped-trainer.ts';

const SIDE = 28;
const COUNT = 32;
/** A run of this many sample bytes is too long to recur by chance. */
const RUN = 8;

/** Random data, so that every run of bytes is unique. */
const random = seededRandom('private');
const pixels = Uint8Array.from({ length: COUNT * SIDE ** 2 }, () => random.below(256));
const split: Split = {
  count: COUNT,
  labels: Int32Array.from({ length: COUNT }, (_, index) => index % 10),
  read(index, into, offset) {
    for (let i = 0; i < SIDE ** 2; i++) into[offset + i] = pixels[index * SIDE ** 2 + i]! / 255;
  },
};
const dataset: Dataset = {
  name: 'noise',
  sampleShape: [SIDE, SIDE],
  ...classificationFields(10),
  digest: null,
  train: split,
  test: split,
};

test('no part of a sample appears in what a peer sends or exports', async () => {
  const manifest = pinnedManifest({ data: { shards: 'own' }, exchange: { strategy: 'dense' } });
  const compute = await createCompute({ topology: manifest.model.topology, backend: 'wasm' });
  const samples = evaluationSamples(dataset, 10, seededRandom(1));
  const trainer = await SteppedTrainer.start(trainerSetupOf({ compute, dataset, samples }, manifest));
  const sent = (await trainer.train(4)).map(({ bytes }) => bytes);
  sent.push(copyOfBytes((await trainer.host.snapshot()).bytes), await trainer.modelFile());
  const inputs = new Float32Array(COUNT * SIDE ** 2);
  for (let index = 0; index < COUNT; index++) split.read(index, inputs, index * SIDE ** 2);
  const runs = new Set<string>();
  for (const bytes of [Buffer.from(pixels), Buffer.from(inputs.buffer)]) {
    for (let at = 0; at + RUN <= bytes.length; at += RUN) runs.add(bytes.toString('latin1', at, at + RUN));
  }
  const holdsSome = (bytes: Uint8Array) => {
    const text = Buffer.from(bytes).toString('latin1');
    for (let at = 0; at + RUN <= text.length; at++) if (runs.has(text.slice(at, at + RUN))) return true;
    return false;
  };
  expect(holdsSome(pixels.subarray(3, 40))).toBe(true);
  expect(sent.every(({ length }) => length > 100)).toBe(true);
  expect(sent.some(holdsSome)).toBe(false);
});
