import { Readable } from 'node:stream';
import { describe, expect, test } from 'vitest';
import { isTrainable, trainableLayout } from '../../../src/config/variable-layout.ts';
import { fixedPointUnit } from '../../../src/sum/fixed-point.ts';
import { seededRandom } from '../../../src/support/random.ts';
import type { Compute } from '../../../trainer/compute/compute.ts';
import { createCompute } from '../../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { digitsDataset } from '../../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../../trainer/data/sampling/evaluation-samples.ts';
import { parametersOf } from '../../../trainer/formats/mur/container.ts';
import { readContainer } from '../../../trainer/formats/mur/read-container.ts';
import { trainerSetupOf } from '../../../trainer/learner/trainer.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { initialParameters } from '../../../trainer/models/initial-parameters.ts';
import { type LayerCalls, type NetworkNode, network } from '../../../trainer/models/network.ts';
import { topologyOf } from '../../../trainer/models/zoo.ts';
import { pinnedManifest } from '../../support/manifest.ts';
import { SteppedTrainer } from '../../support/stepped-trainer.ts';

const dataset = digitsDataset({ seed: 5, train: 2000, test: 500 });
const samples = evaluationSamples(dataset, 100, seededRandom(1));

const ofDigits = (build: (layers: LayerCalls, x: NetworkNode) => NetworkNode) =>
  topologyOf(network([784], build, 'digits'));

const normed = ofDigits(({ Dense, BatchNormalization, ReLU }, x) =>
  Dense(ReLU(BatchNormalization(Dense(x, { units: 32, useBias: false }))), { units: 10 }),
);
const adapted = ofDigits(({ Dense }, x) => {
  const hidden = Dense(x, { units: 60, activation: 'relu', loraRank: 2 });
  return Dense(hidden, { units: 10, loraRank: 2 });
});

async function trainersOf(model: Manifest['model'], sections: Parameters<typeof pinnedManifest>[0] = {}) {
  const compute = await createCompute({ topology: model.topology, backend: 'wasm' });
  const manifest = pinnedManifest({ model, exchange: { density: 0.4 }, ...sections });
  const start = (shard: number) =>
    SteppedTrainer.start(trainerSetupOf({ compute, dataset, samples }, manifest), { shard });
  return { compute, manifest, trainers: [await start(0), await start(1)] as const };
}

async function shippedBy(trainer: SteppedTrainer) {
  return readContainer('a file', Readable.from([await trainer.modelFile()]));
}

/** Returns all tensors of a model with a trainer's shared weights. Statistics keep their initial values. */
function parametersIn(trainer: SteppedTrainer, { layout }: Compute): Float32Array {
  const learned = Float32Array.from(trainer.host.accumulator.sum.values, (value) => value * fixedPointUnit(24));
  const parameters = new Float32Array(layout.size);
  let from = 0;
  for (const slot of layout.tensors.filter(isTrainable)) {
    parameters.set(learned.subarray(from, from + slot.size), slot.offset);
    from += slot.size;
  }
  return parameters;
}

describe('a model with batch norm', () => {
  test('is exported identically by all peers with the same shared sum', async () => {
    const [one, other] = (await trainersOf(normed)).trainers;
    await other.host.absorb(await one.train(60));
    expect(await one.modelFile()).toEqual(await other.modelFile());
    expect((await one.evaluate('whole', 0)).loss).toBe((await other.evaluate('whole', 0)).loss);
  });

  test.each([false, true])('is exported as it is evaluated; compressed: %s', async (enabled) => {
    const compression = { enabled, density: 0.3, levels: 8 };
    const { trainers, manifest } = await trainersOf(normed, { compression });
    const swarmSamples = 0.9 * manifest.limits.samples;
    await trainers[0].train(60, swarmSamples);
    const { accuracy, loss } = await trainers[0].evaluate('whole', swarmSamples);
    expect(accuracy).toBeGreaterThan(0.5);
    const shipped = await shippedBy(trainers[0]);
    const judge = await createCompute({ topology: shipped.model.topology, backend: 'wasm' });
    expect((await judge.evaluate(parametersOf(shipped), samples.whole)).loss).toBeCloseTo(loss, 4);
  });

  test('scores as well in evaluation as with minibatch statistics', async () => {
    const { compute, trainers } = await trainersOf(normed);
    await trainers[0].train(60);
    const parameters = parametersIn(trainers[0], compute);
    const trained = await compute.gradient(parameters, samples.whole, new Float32Array(parameters.length));
    const { loss } = await trainers[0].evaluate('whole', 0);
    expect(Math.abs(loss - trained)).toBeLessThan(0.05 * trained);
    // With the initial statistics, it scores worse.
    expect(Math.abs((await compute.loss(parameters, samples.whole)) - trained)).toBeGreaterThan(0.2 * trained);
  });
});

describe('a model with LoRA adapters', () => {
  test('sends updates proportional to the adapter size and leaves all other weights unchanged', async () => {
    const { compute, trainers, manifest } = await trainersOf(adapted, { exchange: { strategy: 'dense' } });
    const { size } = trainableLayout(compute.layout);
    expect(size).toBe(2 * (784 + 60 + 60 + 10));
    const [one, other] = trainers;
    const frames = await one.train(20);
    for (const { bytes } of frames) expect(bytes.length).toBeLessThan(4 * size + 100);
    await other.host.absorb(frames);
    expect(await other.host.sumState()).toEqual(await one.host.sumState());
    const start = initialParameters(compute.layout, seededRandom(manifest.seed).fork('start'));
    const tuned = parametersOf(await shippedBy(other));
    for (const { offset, size, frozen } of compute.layout.tensors) {
      const apart = tuned.subarray(offset, offset + size).map((value, i) => Math.abs(value - start[offset + i]!));
      if (frozen) expect(Math.max(...apart)).toBeLessThan(1e-7);
      else expect(Math.max(...apart)).toBeGreaterThan(1e-3);
    }
  });

  test('publishes an update in every round', async () => {
    const { trainers } = await trainersOf(adapted);
    // The zero-initialized LoRA matrix gives the other matrix a zero gradient in the first step.
    await trainers[0].train(4);
    for (const { bytes } of await trainers[0].train(8)) expect(bytes.length).toBeGreaterThan(60);
  });
});
