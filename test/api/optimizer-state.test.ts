import { copyFile, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as tf from '@tensorflow/tfjs-core';
import { initializers, layers, sequential } from '@tensorflow/tfjs-layers';
import { expect, onTestFinished, test } from 'vitest';
import { BufferFile, fileStorage } from '../../loop/client/buffer-file.ts';
import { listTensors } from '../../loop/client/loop-tensors.ts';
import { clearMomentum, requireRestorable } from '../../loop/client/optimizer-state.ts';
import { useCpuBackend } from '../support/cpu-backend.ts';

await useCpuBackend();

async function newFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'optimizer-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  return folder;
}

async function open(folder: string, optimizer: tf.Optimizer) {
  const dense = layers.dense({ units: 2, inputShape: [2], useBias: false, kernelInitializer: initializers.ones() });
  const model = sequential({ layers: [dense, layers.batchNormalization()] });
  model.compile({ optimizer, loss: 'meanSquaredError' });
  const state = { folder, isRestored: true };
  const file = await BufferFile.open(
    fileStorage,
    state,
    () => listTensors({ model }),
    () => model.optimizer,
  );
  const inputs = tf.tensor([1, 2, -1, 0, 3, 1], [3, 2]);
  async function train(steps: number): Promise<number[]> {
    for (let step = 0; step < steps; step++) await model.trainOnBatch(inputs, inputs);
    return model.getWeights().flatMap((each) => [...each.dataSync()]);
  }
  return { model, file: file!, train };
}

/** Takes three steps, and then two more both in that model and in one that is restored from the folder. */
async function expectSameSteps(
  create: () => tf.Optimizer,
  save: (file: BufferFile, folder: string) => Promise<unknown>,
) {
  const folder = await newFolder();
  const first = await open(folder, create());
  await first.train(3);
  await save(first.file, folder);
  const second = await open(folder, create());
  for (const [index, each] of first.model.trainableWeights.entries())
    second.model.trainableWeights[index]!.write(each.read());
  expect(await second.train(2)).toEqual((await first.train(2)).map((each) => expect.closeTo(each, 5)));
}

test.each([
  ['Adam', () => tf.train.adam(0.1)],
  ['momentum', () => tf.train.momentum(0.1, 0.9)],
  ['centered RMSProp', () => tf.train.rmsprop(0.01, 0.9, 0.5, 1e-4, true)],
])('a restored %s takes the steps that it would have taken', (_, create) =>
  expectSameSteps(create, (file) => file.save()),
);

test('the released file restores the buffers and the optimizer', () => {
  const released = new URL('../released/own-loop-buffers-1/buffers.mur', import.meta.url);
  return expectSameSteps(
    () => tf.train.adam(0.1),
    (_, folder) => copyFile(released, join(folder, 'buffers.mur')),
  );
});

test('another optimizer starts afresh, and one that hides its state is left out', async () => {
  const folder = await newFolder();
  const first = await open(folder, tf.train.adam(0.1));
  await first.train(1);
  await first.file.save();
  expect(await (await open(folder, tf.train.momentum(0.1, 0.9))).model.optimizer.getWeights()).toHaveLength(1);
  expect(await (await open(folder, tf.train.adamax(0.1))).file.save()).toBeNull();
});

test('a run does not resume with an optimizer that hides its state', () => {
  expect(() => requireRestorable(tf.train.adamax(0.1), 'state')).toThrow(/lacks the state of Adamax.*pass step/);
  requireRestorable(tf.train.adam(0.1), 'state');
});

test.each([
  ['momentum', () => tf.train.momentum(0.1, 0.9)],
  ['Adam', () => tf.train.adam(0.1)],
  ['RMSProp', () => tf.train.rmsprop(0.1, 0.9, 0.9)],
  ['centered RMSProp', () => tf.train.rmsprop(0.1, 0.9, 0.9, undefined, true)],
])('%s stops moving the weights once its momentum is cleared', async (_, create) => {
  const [optimizer, variables] = [create(), [tf.variable(tf.ones([2])), tf.variable(tf.ones([3]))]];
  const step = (gradient: number) => {
    optimizer.applyGradients(variables.map(({ name, shape }) => ({ name, tensor: tf.fill(shape, gradient) })));
    return variables.map((each) => each.arraySync());
  };
  const before = step(1);
  await clearMomentum(optimizer);
  expect(step(0)).toEqual(before);
});
