/** @module-tag slow */
import * as tf from '@tensorflow/tfjs-core';
import { initializers, layers, sequential } from '@tensorflow/tfjs-layers';
import { expect, test } from 'vitest';
import { type SimulatedJoin, simulateLoop } from '../../api/swarm.ts';
import { seededRandom } from '../../src/support/random.ts';
import { useCpuBackend } from '../support/cpu-backend.ts';

await useCpuBackend();

const [PEERS, CLASSES, INPUTS, STEPS] = [3, 6, 24, 120];
const random = seededRandom('classes');
const centers = Array.from({ length: CLASSES }, () => Array.from({ length: INPUTS }, () => 1 + 0.4 * random.normal()));

function batchOf(classes: readonly number[], seed: string): [tf.Tensor, tf.Tensor] {
  const noise = seededRandom(seed);
  const inputs = classes.map((label) => centers[label]!.map((value) => value + 0.5 * noise.normal()));
  return [tf.tensor(inputs), tf.tensor(classes.map((label) => centers.map((_, each) => Number(each === label))))];
}

/** Each site has two of the classes. Returns the loss on all of them. */
const site = (way: 'model' | 'optimizer' | 'correct' | 'none') => async (join: SimulatedJoin, shard: number) => {
  const dense = layers.dense({ units: CLASSES, inputShape: [INPUTS], kernelInitializer: initializers.zeros() });
  const [model, optimizer] = [sequential({ layers: [dense] }), tf.train.adam(0.02)];
  model.compile({ optimizer, loss: (labels, logits) => tf.losses.softmaxCrossEntropy(labels, logits) });
  const variables = model.getWeights() as tf.Variable[];
  const tensors = { kernel: variables[0]!, bias: variables[1]! };
  const weights =
    way === 'model' ? { model } : { tensors, optimizer: way === 'optimizer' ? optimizer : ('adaptive' as const) };
  const swarm = await join({ ...weights, maxSteps: STEPS, onWarning: () => {} });
  const lossOf = ([x, y]: tf.Tensor[]) => tf.losses.softmaxCrossEntropy(y!, model.apply(x!) as tf.Tensor) as tf.Scalar;
  while (!swarm.done) {
    const batch = batchOf(
      Array.from({ length: 16 }, (_, index) => 2 * shard + (index % 2)),
      `${shard} ${swarm.steps}`,
    );
    if (way === 'model') await model.trainOnBatch(...batch);
    else if (way !== 'correct') optimizer.minimize(() => lossOf(batch), false, variables);
    else {
      const { grads } = tf.variableGrads(() => lossOf(batch), variables);
      const [kernel, bias] = variables.map(({ name }) => grads[name]!.dataSync() as Float32Array);
      // On this backend, these arrays are the memory of the gradients.
      swarm.correct({ kernel: kernel!, bias: bias! });
      optimizer.applyGradients(variables.map(({ name }) => ({ name, tensor: grads[name]! })));
    }
    await swarm.step();
  }
  const { warnings } = await swarm.finish();
  const all = batchOf(
    Array.from({ length: 600 }, (_, index) => index % CLASSES),
    'test',
  );
  return { loss: lossOf(all).dataSync()[0]!, isUncorrected: warnings.includes('GRADIENTS_UNCORRECTED') };
};

test('control variates lower the loss of sites with split classes', async () => {
  const run = async (way: Parameters<typeof site>[0]) =>
    (await simulateLoop(site(way), { peers: PEERS, stepMs: 100 }))[0]!;
  const plain = await run('none');
  expect(plain.isUncorrected).toBe(true);
  for (const way of ['model', 'optimizer', 'correct'] as const) {
    const { loss, isUncorrected } = await run(way);
    expect(loss).toBeLessThan(plain.loss / 2);
    expect(isUncorrected).toBe(false);
  }
});
