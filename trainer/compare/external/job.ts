import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fixedPointUnit } from '../../../src/sum/fixed-point.ts';
import { MurmurError } from '../../../src/support/errors.ts';
import { type Dataset, type Split, sampleSize } from '../../data/dataset.ts';
import { Minibatches } from '../../data/sampling/minibatches.ts';
import { Schedule } from '../../learner/learning-rate.ts';
import { peerShard, sampleRandom } from '../../learner/peer-shard.ts';
import { runDataOf } from '../../learner/run-data.ts';
import { openStart, readStart, startValues } from '../../learner/start-values.ts';
import type { Manifest } from '../../manifest.ts';
import { modelSpecOf } from '../../models/model-spec.ts';
import { openData } from '../../resolver/data.ts';

/** The layers and activations that `train.py` implements. */
const LAYERS = ['InputLayer', 'Dense', 'Conv2D', 'MaxPooling2D', 'AveragePooling2D', 'Flatten', 'Activation'];
const ACTIVATIONS = ['linear', 'relu', 'tanh', 'sigmoid', 'gelu', 'silu'];

interface Layer {
  readonly class_name: string;
  readonly config: { readonly activation?: string; readonly padding?: string };
}

export interface JobInit {
  readonly system: string;
  /** The host address of each process. */
  readonly addresses: readonly string[];
}

/**
 * Writes the input of `train.py`: the model, its initial weights, the data, and for each process the same sample order
 * that the corresponding peer would use. Throws CONFIG_INVALID if `train.py` cannot train the manifest.
 */
export async function writeJob(folder: string, manifest: Manifest, { system, addresses }: JobInit): Promise<void> {
  const layers = layersOf(manifest);
  const { training, exchange, evaluation, limits, target, seed, peers } = manifest;
  const { layout } = modelSpecOf(manifest.model.topology);
  const dataset = await openData(runDataOf(manifest, await openStart(manifest)), seed);
  const unit = fixedPointUnit(exchange.latticeBits);
  const start = Float32Array.from(startValues(manifest, layout, await readStart(manifest)), (value) => value * unit);
  const samplesPerStep = training.batchSize * peers;
  const steps = Math.ceil(limits.samples / samplesPerStep);
  const schedule = new Schedule(manifest);
  const write = (name: string, values: Float32Array | Int32Array) =>
    writeFile(join(folder, name), new Uint8Array(values.buffer, values.byteOffset, values.byteLength));
  await write('start.f32', start);
  await write(
    'rates.f32',
    Float32Array.from({ length: steps }, (_, step) => schedule.rate(step * samplesPerStep)),
  );
  for (const name of ['train', 'test'] as const) {
    await write(`${name}-inputs.f32`, inputsOf(dataset[name], sampleSize(dataset)));
    await write(`${name}-labels.i32`, dataset[name].labels!);
  }
  for (let peer = 0; peer < peers; peer++) {
    await write(`order-${peer}.i32`, orderOf(dataset, manifest, peer, steps));
  }
  const job = {
    system,
    addresses,
    layers,
    tensors: layout.tensors.map(({ name, shape, offset }) => [name, shape, offset]),
    parameters: layout.size,
    sampleShape: dataset.sampleShape,
    train: dataset.train.count,
    test: dataset.test.count,
    batch: training.batchSize,
    momentum: training.momentum,
    clipNorm: training.clipNorm,
    steps,
    every: Math.max(1, Math.round(evaluation.everySamples / peers / samplesPerStep)),
    samples: evaluation.samples,
    // No accuracy reaches this value.
    target: target.value ?? 2,
  };
  await writeFile(join(folder, 'job.json'), JSON.stringify(job));
}

/** The indices of the samples that a peer would draw in `steps` minibatches, in order. */
export function orderOf(
  { train, outputShape }: Pick<Dataset, 'train' | 'outputShape'>,
  manifest: Manifest,
  peer: number,
  steps: number,
): Int32Array {
  const { indices } = peerShard({ train, outputShape }, manifest, peer);
  const { batchSize } = manifest.training;
  const order = new Int32Array(steps * batchSize);
  let drawn = 0;
  const read = (index: number) => void (order[drawn++] = index);
  const numbered = { train: { ...train, labels: train.labels, read }, sampleShape: [], targetSize: 1 };
  const minibatches = new Minibatches(numbered, indices, batchSize, sampleRandom(manifest.seed, peer));
  while (drawn < order.length) minibatches.next();
  return order;
}

function inputsOf(split: Split, size: number): Float32Array {
  const inputs = new Float32Array(split.count * size);
  for (let index = 0; index < split.count; index++) split.read(index, inputs, index * size);
  return inputs;
}

function layersOf({ model, task, data, training, target }: Manifest): readonly Layer[] {
  const { config, class_name: kind } = model.topology as { class_name: string; config: { layers: readonly Layer[] } };
  const unsupported = (field: string, problem: string) => {
    const hint = 'omit --external, or compare on a scenario such as mnist-lenet-5';
    return new MurmurError({ code: 'CONFIG_INVALID', field, problem: `the PyTorch baseline ${problem}`, hint });
  };
  if (kind !== 'Sequential') throw unsupported('model', 'supports only sequential models');
  for (const { class_name: name, config: settings } of config.layers) {
    if (!LAYERS.includes(name)) throw unsupported('model', `does not support the layer ${name}`);
    const { activation = 'linear', padding = 'valid' } = settings;
    if (!ACTIVATIONS.includes(activation)) throw unsupported('model', `does not support the activation ${activation}`);
    if (padding !== 'valid') throw unsupported('model', 'does not support padding');
  }
  if (task !== undefined || target.metric !== 'accuracy') {
    throw unsupported('task', 'supports only classification with an accuracy target');
  }
  if (data.augment || data.shards === 'own') {
    throw unsupported('data', "does not support augmentation or shards: 'own'");
  }
  if (training.optimizer !== 'sgd' || training.l1 > 0 || training.weightDecay) {
    throw unsupported('training', 'supports only SGD without L1 or weight decay');
  }
  return config.layers;
}
