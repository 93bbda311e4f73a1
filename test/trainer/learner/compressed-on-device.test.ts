/** @module-tag native */

import { backend as currentBackend, memory } from '@tensorflow/tfjs-core';
import { expect, test, vi } from 'vitest';
import { type TrialInit, TrialTraining } from '../../../bin/doctor/trial-training.ts';
import type { BackendName } from '../../../src/config/backends.ts';
import { onBackend } from '../../../trainer/compute/backends.ts';
import { network } from '../../../trainer/models/network.ts';
import { describeOn, needing, tensorflow } from '../../support/backends.ts';
import { countTransfers } from '../../support/watch-binding.ts';

const mlp = (inputs: number, units: number, rate = 0) =>
  network([inputs], ({ Dense, Dropout }, input) =>
    Dense(Dropout(Dense(input, { units, activation: 'tanh' }), { rate }), { units: 5 }),
  ).toJSON();
const training = { batchSize: 2, learningRate: 0.003, weightDecay: 0.1, clipNorm: 1, l1: 1e-4 } as const;

/** Counts the bytes that cross between the host and the device. */
async function transferredBytes(backend: BackendName, work: () => Promise<unknown>): Promise<number> {
  if (backend !== 'webgpu') return (await countTransfers(work)).bytes;
  const device = await onBackend(backend, currentBackend);
  const [write, read] = [vi.spyOn(device, 'write'), vi.spyOn(device, 'read')];
  await work();
  const arrays = [...write.mock.calls.map(([values]) => values), ...read.mock.settledResults.map(({ value }) => value)];
  vi.restoreAllMocks();
  // The backend also calls `write`, without values, to register the output of a kernel.
  return arrays.reduce((sum, values) => sum + (values?.byteLength ?? 0), 0);
}

/** Takes steps through the whole compression schedule. Mixed replicas train the dense weights in every third step. */
async function train(trial: TrialTraining, steps: number, isMixed = false): Promise<number[]> {
  const losses = [];
  for (let step = 0; step < steps; step++) {
    const phase = { isMixed, isDense: isMixed && step % 3 === 0 };
    losses.push((await trial.step(null, { phase, compressionProgress: step / steps })).loss);
  }
  return losses;
}

describeOn([tensorflow, 'webgpu'], 'a compressed replica', (backend) => {
  const create = (init: Omit<TrialInit, 'backend'>, on = backend) => TrialTraining.create({ ...init, backend: on });

  test.each([
    ['sgd', 0.5, 'l1', false],
    ['adamw', 0.1, 'group-lasso', false],
    ['muon', 0.25, 'hoyer-square', true],
  ])('agrees with the cpu backend with %s at a density of %f', async (optimizer, density, regularizer, isMixed) => {
    const compression = { enabled: true, density, levels: 5, regularizer };
    const init = { topology: mlp(70, 60, 0.3), training: { ...training, optimizer }, compression };
    const [device, host] = [await create(init), await create(init, 'cpu')];
    const [actual, expected] = [await train(device, 16, isMixed), await train(host, 16, isMixed)];
    for (const [step, loss] of expected.entries()) expect(actual[step]).toBeCloseTo(loss, 3);
    expect(await device.errorAgainst(host)).toBeLessThan(1e-3);
  });

  test('moves at most twice the bytes of a dense one, and leaks nothing', async () => {
    const dense = await create({ topology: mlp(400, 400), training });
    const compression = { enabled: true, density: 0.25, levels: 16 };
    const compressed = await create({ topology: mlp(400, 400), training, compression });
    const denseBytes = await transferredBytes(backend, () => train(dense, 16));
    expect(await transferredBytes(backend, () => train(compressed, 16))).toBeLessThan(2 * denseBytes);
    const { numTensors } = memory();
    await compressed.step(null, { compressionProgress: 1 });
    expect(memory().numTensors).toBe(numTensors);
  });

  test('uploads no dropout masks', async () => {
    const bytesAt = async (rate: number) => {
      const trial = await create({ topology: mlp(4, 2000, rate), training });
      await trial.step();
      return transferredBytes(backend, () => trial.step());
    };
    expect((await bytesAt(0.5)) - (await bytesAt(0))).toBeLessThan(100);
  });
});

test.each([
  [{ pruner: 'movement' }, 'the pruner movement'],
  [{ quantizer: 'learned-steps' }, 'the quantizer learned-steps'],
  [{ pruner: '2:4', quantizer: 'uniform' }, null],
])('a GPU peer with %o says whether it compresses on the host', needing('webgpu'), async (method, named) => {
  const compression = { enabled: true, density: 0.5, levels: 5, ...method };
  const { runner } = await TrialTraining.create({ backend: 'webgpu', topology: mlp(8, 8), training, compression });
  const { warnings } = (await runner.start(null)).info;
  expect(warnings).toEqual(named ? [{ code: 'COMPRESSION_ON_HOST', message: expect.stringContaining(named) }] : []);
});
