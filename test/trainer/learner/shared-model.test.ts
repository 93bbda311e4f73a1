import { Readable } from 'node:stream';
import { describe, expect, test } from 'vitest';
import type { RoundInput } from '../../../peer/learner/learner-host.ts';
import type { RoundRunner } from '../../../peer/learner/whole/round-runner.ts';
import type { ArrivedFrame } from '../../../peer/replica/replica-host.ts';
import { fixedPointUnit } from '../../../src/sum/fixed-point.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { VirtualClock } from '../../../src/support/virtual-clock.ts';
import { isTrainable, trainableLayout } from '../../../src/variable-layout.ts';
import type { Compute } from '../../../trainer/compute/compute.ts';
import { createCompute } from '../../../trainer/compute/tensorflow-compute.ts';
import { digitsDataset } from '../../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../../trainer/data/sampling/evaluation-samples.ts';
import { parametersOf } from '../../../trainer/formats/mur/container.ts';
import { readContainer } from '../../../trainer/formats/mur/read-container.ts';
import { createTrainerRunner } from '../../../trainer/learner/trainer.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { initialParameters } from '../../../trainer/models/initial-parameters.ts';
import { type LayerCalls, type NetworkNode, network } from '../../../trainer/models/network.ts';
import { topologyOf } from '../../../trainer/models/zoo.ts';
import { testManifest } from '../../support/manifest.ts';

const dataset = digitsDataset({ seed: 5, train: 2000, test: 500 });
const samples = evaluationSamples(dataset, 100, seededRandom(1));
const clock = new VirtualClock(1_790_000_000_000);

const ofDigits = (build: (layers: LayerCalls, x: NetworkNode) => NetworkNode) =>
  topologyOf(network([784], build, 'digits'));

const normed = ofDigits(({ Dense, BatchNormalization, ReLU }, x) =>
  Dense(ReLU(BatchNormalization(Dense(x, { units: 32, useBias: false }))), { units: 10 }),
);
const adapted = ofDigits(({ Dense }, x) => {
  const hidden = Dense(x, { units: 60, activation: 'relu', loraRank: 2 });
  return Dense(hidden, { units: 10, loraRank: 2 });
});

async function trainersOf(model: Manifest['model'], sections: Parameters<typeof testManifest>[0] = {}) {
  const compute = await createCompute({ topology: model.topology, backend: 'wasm' });
  const manifest = testManifest({ model, ...sections });
  const trainers = [0, 1].map((shard) =>
    createTrainerRunner(
      { compute, dataset, samples, clock },
      { manifest, shard, origin: `peer-${shard}/000000000000000${shard}`, checkpoint: null },
    ),
  );
  return { compute, manifest, trainers: trainers as [RoundRunner, RoundRunner] };
}

const input = (fields: Partial<RoundInput> = {}): RoundInput => ({
  arrived: [],
  members: 1,
  swarmSamples: 0,
  ownSamples: 0,
  delayRounds: 1,
  setting: { localSteps: 2, partitions: 4, density: 0.4 },
  ...fields,
});

async function train(trainer: RoundRunner, rounds: number, fields: Partial<RoundInput> = {}): Promise<ArrivedFrame[]> {
  const frames: ArrivedFrame[] = [];
  for (let round = 0; round < rounds; round++) {
    const { frame } = await trainer.round(input(fields));
    frames.push({ origin: 'peer-0/0000000000000000', bytes: frame!.bytes });
  }
  return frames;
}

async function shippedBy(trainer: RoundRunner) {
  return readContainer('a file', Readable.from([await trainer.saveModel()]));
}

/** Returns all tensors of a model with a trainer's shared weights. Statistics keep their initial values. */
function parametersIn(trainer: RoundRunner, { layout }: Compute): Float32Array {
  const learned = Float32Array.from(trainer.sumState().values, (value) => value * fixedPointUnit(24));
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
    other.absorb(await train(one, 60));
    expect(await one.saveModel()).toEqual(await other.saveModel());
    expect((await one.evaluate('whole', 0)).loss).toBe((await other.evaluate('whole', 0)).loss);
  });

  test.each([false, true])('is exported as it is evaluated; compressed: %s', async (enabled) => {
    const compression = { enabled, density: 0.3, levels: 8 };
    const { trainers, manifest } = await trainersOf(normed, { compression });
    const swarmSamples = 0.9 * manifest.limits.samples;
    await train(trainers[0], 60, { swarmSamples });
    const { accuracy, loss } = await trainers[0].evaluate('whole', swarmSamples);
    expect(accuracy).toBeGreaterThan(0.5);
    const shipped = await shippedBy(trainers[0]);
    const judge = await createCompute({ topology: shipped.model.topology, backend: 'wasm' });
    expect((await judge.evaluate(parametersOf(shipped), samples.whole)).loss).toBeCloseTo(loss, 4);
  });

  test('scores as well in evaluation as with minibatch statistics', async () => {
    const { compute, trainers } = await trainersOf(normed);
    await train(trainers[0], 60);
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
    const frames = await train(one, 20);
    for (const { bytes } of frames) expect(bytes.length).toBeLessThan(4 * size + 100);
    other.absorb(frames);
    expect(other.sumState()).toEqual(one.sumState());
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
    await train(trainers[0], 4);
    for (const { bytes } of await train(trainers[0], 8)) expect(bytes.length).toBeGreaterThan(60);
  });
});
