/** @module-tag native */

import { memory } from '@tensorflow/tfjs-core';
import { expect, test } from 'vitest';
import { TrialTraining } from '../../../bin/doctor/trial-training.ts';
import type { BackendName } from '../../../src/config/backends.ts';
import { elementCount } from '../../../trainer/models/layers/layer.ts';
import { network } from '../../../trainer/models/network.ts';
import { transformer } from '../../../trainer/models/transformer.ts';
import { topologyOf } from '../../../trainer/models/zoo.ts';
import { describeOn, isEmulated, presentBackends, tensorflow } from '../../support/backends.ts';
import { countTransfers } from '../../support/watch-binding.ts';

const images = network([6, 6, 2], ({ Conv2D, BatchNormalization, Flatten, Dense }, input) =>
  Dense(Flatten(BatchNormalization(Conv2D(input, { filters: 4, kernelSize: 3, activation: 'tanh' }))), { units: 5 }),
).toJSON();
const text = transformer({ vocabulary: 11, context: 8, width: 16, heads: 2, blocks: 1 }).toJSON();
/** Its matrix has a bucket of its own, between two others. */
const wide = network([2, 4], ({ Flatten, Dense }, input) =>
  Dense(Dense(Dense(Flatten(input), { units: 256, activation: 'tanh' }), { units: 512, activation: 'tanh' }), {
    units: 5,
  }),
).toJSON();
const common = { batchSize: 2, learningRate: 0.003, weightDecay: 0.1, clipNorm: 1, schedule: 'cosine' } as const;

describeOn([tensorflow, 'webgpu'], 'the default exchange', (backend) => {
  const pairOf = async (topology: unknown, optimizer: string, l1 = 0) => {
    const on = (name: BackendName) =>
      TrialTraining.create({ backend: name, topology, training: { ...common, optimizer, l1 } });
    return [await on(backend), await on('cpu')] as const;
  };

  // Ten steps sync every partition, and the first two again.
  const steps = isEmulated(backend) ? 10 : 50;

  test.each([
    ['sgd', images],
    ['nesterov', images],
    ['adamw', text],
    ['muon', text],
  ])(`agrees with the cpu backend after ${steps} steps of %s`, async (optimizer, topology) => {
    const [device, host] = await pairOf(topology, optimizer);
    for (let step = 0; step < steps; step++) {
      const [actual, expected] = [await device.step(), await host.step()];
      expect(actual.loss).toBeCloseTo(expected.loss, 3);
      for (const [tensor, rows] of expected.upload!.momentum)
        expect(actual.upload!.momentum.get(tensor)!.at(-1)).toBeCloseTo(rows.at(-1)!, 4);
    }
    expect(await device.errorAgainst(host)).toBeLessThan(1e-3);
  });

  test('exchanges its optimizer state with the cpu backend, and applies control variates', async () => {
    const [device, host] = await pairOf(wide, 'adamw', 1e-5);
    const ranks = [1, 0, 2, 0, 1, 0];
    const states = [];
    for (const trial of [device, host]) {
      await trial.runner.factorize(ranks);
      for (let step = 0; step < 2; step++) await trial.step();
      await trial.step(await trial.runner.factorize(ranks));
      states.push(Buffer.concat((await trial.runner.state()).optimizer.map(({ buffer }) => new Uint8Array(buffer))));
      trial.runner.reset();
    }
    for (const trial of [device, host]) {
      await trial.runner.start({ optimizer: states.pop()!, drawn: 0 });
      await trial.step();
    }
    expect(await device.errorAgainst(host)).toBeLessThan(1e-3);
  });
});

test.runIf(presentBackends.includes(tensorflow)).each([
  ['resnet-20', 'sgd', [32, 32, 3], [10]],
  ['gpt-char', 'muon', [64], [64, 65]],
  ['gpt-char', 'adamw', [64], [64, 50_257]],
])(
  'a step of %s with %s moves only its batch and its sync, and leaks nothing',
  async (model, optimizer, sampleShape, outputShape) => {
    const { topology } = topologyOf(model, { sampleShape, outputShape });
    const trial = await TrialTraining.create({ backend: tensorflow, topology, training: { ...common, optimizer } });
    for (let step = 0; step < 2; step++) await trial.step();
    const { numTensors, numDataBuffers } = memory();
    const { transfers, bytes } = await countTransfers(() => trial.step());
    expect(transfers).toBeLessThanOrEqual(8);
    expect(bytes).toBeLessThan(4 * common.batchSize * elementCount(sampleShape) + (3 * trial.start.byteLength) / 8);
    expect(memory()).toMatchObject({ numTensors, numDataBuffers });
  },
);
