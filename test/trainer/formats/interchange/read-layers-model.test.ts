import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { io } from '@tensorflow/tfjs-core';
import { layers, sequential } from '@tensorflow/tfjs-layers';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { nodeDisk } from '../../../../src/system/disk.ts';
import { readLayersModel, readTopology } from '../../../../trainer/formats/interchange/read-layers-model.ts';
import { useCpuBackend } from '../../../support/cpu-backend.ts';
import { failureOf } from '../../../support/failures.ts';

let folder: string;
let weights: number[][];
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-layers-'));
  await useCpuBackend();
  const model = sequential({
    layers: [layers.dense({ units: 3, inputShape: [4], name: 'a' }), layers.dense({ units: 2 })],
  });
  weights = model.getWeights().map((weight) => [...weight.dataSync()]);
  // TensorFlow.js splits the weights of a large model into several files.
  await model.save(
    io.withSaveHandler(async ({ modelTopology, weightSpecs, weightData }) => {
      const bytes = new Uint8Array(weightData as ArrayBuffer);
      const paths = ['one.bin', 'two.bin'];
      await writeFile(join(folder, paths[0]!), bytes.subarray(0, 50));
      await writeFile(join(folder, paths[1]!), bytes.subarray(50));
      const json = { modelTopology, weightsManifest: [{ paths, weights: weightSpecs }] };
      await writeFile(join(folder, 'model.json'), JSON.stringify(json));
      await writeFile(join(folder, 'lost.json'), JSON.stringify(json).replace('two.bin', 'three.bin'));
      await writeFile(join(folder, 'short.json'), JSON.stringify(json).replace(',"two.bin"', ''));
      await writeFile(join(folder, 'astray.json'), JSON.stringify(json).replace('two.bin', '../two.bin'));
      return { modelArtifactsInfo: { dateSaved: new Date(0), modelTopologyType: 'JSON' } };
    }),
  );
  // The output of TensorFlow.js `toJSON`, of Keras `to_json`, and of `json.dump` applied to the `to_json` string.
  const layersAlone = JSON.parse(model.toJSON() as string);
  await writeFile(join(folder, 'layers.json'), JSON.stringify(layersAlone));
  await writeFile(join(folder, 'keras.json'), JSON.stringify(layersAlone.model_config ?? layersAlone));
  await writeFile(join(folder, 'twice.json'), JSON.stringify(JSON.stringify(layersAlone)));
  await writeFile(join(folder, 'text.json'), 'text');
  await writeFile(join(folder, 'other.json'), '{}');
  await writeFile(join(folder, 'graph.json'), '{"format":"graph-model"}');
});
afterAll(() => rm(folder, { recursive: true }));

const read = (name: string) => readLayersModel(nodeDisk, join(folder, name));

test('reads a model saved by TensorFlow.js, with its weights', async () => {
  const { tensors } = await read('model.json');
  expect(tensors.map((tensor) => [...tensor])).toEqual(weights);
});

test('reads only the architecture from each supported format', async () => {
  const { topology } = await read('model.json');
  for (const name of ['model.json', 'lost.json', 'layers.json', 'keras.json', 'twice.json']) {
    expect((await readTopology(nodeDisk, join(folder, name))).topology).toEqual(topology);
  }
  expect((await failureOf(read('layers.json'), 'FILE_INVALID')).message).toMatch(/lists no weights/);
});

describe('rejects', () => {
  test.each([
    ['absent.json', 'absent.json', /does not exist/],
    ['lost.json', 'three.bin', /does not exist/],
    ['short.json', 'short.json', /need 92 bytes, but the weight files contain 50/],
    ['astray.json', '../two.bin', /is outside the folder/],
    ['text.json', 'text.json', /cannot be read/],
    ['other.json', 'other.json', /lists no layers/],
    ['graph.json', 'graph.json', /graph model, which cannot be trained/],
  ])('%s', async (name, file, problem) => {
    const { failure, message } = await failureOf(read(name), 'FILE_INVALID');
    expect(failure).toMatchObject({
      file: file.startsWith('..') ? file : join(folder, file),
      problem: expect.stringMatching(problem),
    });
    expect(message).not.toContain('\n');
  });
});

type Layer = { class_name: string; config: Record<string, unknown> };
const policy = { module: 'keras', class_name: 'DTypePolicy', config: { name: 'float32' }, registered_name: null };
const dense = (name: string, units: number, config: object = {}): Layer => ({
  class_name: 'Dense',
  config: { name, trainable: true, dtype: policy, units, activation: 'linear', use_bias: true, ...config },
});
const input = (...shape: number[]): Layer => ({
  class_name: 'InputLayer',
  config: { name: 'input_layer', batch_shape: [null, ...shape], dtype: 'float32' },
});
const plain = (class_name: string, config: object = {}): Layer => ({ class_name, config: { name: 'p', ...config } });
const chain = (...list: Layer[]) => ({ class_name: 'Sequential', config: { name: 'sequential', layers: list } });

/** Describes a functional model's layer calls in the Keras 3 format. */
function called(...list: Layer[]) {
  const wired = list.map((layer, at) => {
    const history = at > 0 && [list[at - 1]!.config['name'], 0, 0];
    const tensor = {
      class_name: '__keras_tensor__',
      config: { shape: [null], dtype: 'float32', keras_history: history },
    };
    return { ...layer, name: layer.config['name'], inbound_nodes: at > 0 ? [{ args: [tensor], kwargs: {} }] : [] };
  });
  const output_layers = [list.at(-1)!.config['name'], 0, 0];
  return { class_name: 'Functional', config: { layers: wired, input_layers: [], output_layers } };
}

interface Stored {
  readonly name: string;
  readonly shape: number[];
  readonly quantization?: object;
}

/** Writes a model as the Keras converter does, with the weights 0, 1, 2 and so on. */
async function convert(model_config: object, stored: readonly Stored[], encode = (text: string) => Buffer.from(text)) {
  const entries = stored.reduce((sum, { shape }) => sum + shape.reduce((a, b) => a * b, 1), 0);
  const values = Array.from({ length: entries }, (_, i) => i);
  const bytes = stored[0]?.quantization ? Uint8Array.from(values) : Float32Array.from(values);
  await writeFile(join(folder, 'group1-shard1of1.bin'), bytes);
  const listed = stored.map((each) => ({ dtype: 'float32', ...each }));
  const weightsManifest = [{ paths: ['group1-shard1of1.bin'], weights: listed }];
  const modelTopology = { keras_version: '3.16.0', backend: 'tensorflow', model_config };
  await writeFile(join(folder, 'keras.json'), encode(JSON.stringify({ modelTopology, weightsManifest })));
  return read('keras.json');
}

const flat = (tensors: readonly Float32Array[]) => tensors.map((tensor) => [...tensor]);

describe('reads from Keras', () => {
  const two = [dense('dense_4', 1, { activation: 'silu' }), dense('dense_5', 2, { activation: 'softmax' })];
  const behindOthers: Stored[] = [
    { name: 'sequential/dense_5/kernel', shape: [1, 2] },
    { name: 'sequential/dense_5/bias', shape: [2] },
    { name: 'sequential/dense_4/kernel', shape: [2, 1] },
    { name: 'sequential/dense_4/bias', shape: [1] },
  ];
  const expected = [[4, 5], [6], [0, 1], [2, 3]];

  test('weights by layer name in any order, and renames the layers', async () => {
    const { tensors, topology, remarks } = await convert(chain(input(2), ...two), behindOthers);
    expect(flat(tensors)).toEqual(expected);
    expect(topology.config.layers.slice(1).map(({ config }) => config['activation'])).toEqual(['swish', 'linear']);
    expect(remarks).toEqual([]);
  });

  test('functional models', async () => {
    const { tensors, topology } = await convert(
      called(input(2), plain('LeakyReLU', { negative_slope: 0.1 }), ...two),
      behindOthers,
    );
    expect(flat(tensors)).toEqual(expected);
    expect(topology.config.layers[1]).toMatchObject({ class_name: 'LeakyReLU', config: { alpha: 0.1 } });
  });

  test('weights of a .keras file, which numbers layers by class', async () => {
    // The second layer's name collides with the key under which the first layer's weights are stored.
    const named = chain(input(1), dense('dense_1', 1), dense('dense', 1));
    const stored = ['dense', 'dense_1'].flatMap((layer) => [
      { name: `layers/${layer}/vars/0`, shape: [1, 1] },
      { name: `layers/${layer}/vars/1`, shape: [1] },
    ]);
    expect(flat((await convert(named, stored)).tensors)).toEqual([[0], [1], [2], [3]]);
  });

  test('weights in eight bits', async () => {
    const quantization = { dtype: 'uint8', min: -1, scale: 0.5, original_dtype: 'float32' };
    const stored = [
      { name: 'a/kernel', shape: [2, 1] },
      { name: 'a/bias', shape: [1] },
    ];
    const { tensors } = await convert(
      chain(input(2), dense('a', 1)),
      stored.map((each) => ({ ...each, quantization })),
    );
    expect(flat(tensors)).toEqual([[-1, -0.5], [0]]);
  });

  test.each([
    ['UTF-8 with a mark', (text: string) => Buffer.from(`\ufeff${text}`)],
    ['UTF-16', (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le')],
    ['UTF-16, the other way round', (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16()],
  ])('files in %s', async (_name, encode) => {
    expect(flat((await convert(chain(input(2), ...two), behindOthers, encode)).tensors)).toEqual(expected);
  });

  test('models with initializers and training-only features, and reports the dropped features', async () => {
    const kernel_initializer = { class_name: 'LecunNormal', config: { seed: null } };
    const kernel_regularizer = { class_name: 'L2', config: { l2: 0.01 } };
    const [first, last] = two as [Layer, Layer];
    const trained = { ...first, config: { ...first.config, kernel_initializer, kernel_regularizer } };
    const { tensors, topology, remarks } = await convert(
      chain(input(2), trained, plain('GaussianNoise'), last),
      behindOthers,
    );
    expect(flat(tensors)).toEqual(expected);
    expect(topology.config.layers.map(({ class_name }) => class_name)).toEqual(['InputLayer', 'Dense', 'Dense']);
    expect(remarks).toEqual(['was trained with regularizers and noise, which this run will not apply']);
  });

  test.each([
    [
      dense('decayed', 2, { kernel_regularizer: { class_name: 'L2' } }),
      /layer decayed .*kernel_regularizer.*weightDecay/,
    ],
    [plain('ActivityRegularization'), /layer p of class ActivityRegularization/],
    [plain('GaussianNoise'), /layer p of class GaussianNoise/],
  ])('but rejects them in the model to train: %j', async (layer, message) => {
    const file = join(folder, 'regularized.json');
    await writeFile(file, JSON.stringify(chain(input(2), layer, dense('last', 1))));
    expect((await failureOf(readTopology(nodeDisk, file), 'FILE_INVALID')).message).toMatch(message);
  });

  test.each([
    [dense('bounded', 1, { kernel_constraint: { class_name: 'NonNeg' } }), /layer bounded .*kernel_constraint/],
    [dense('odd', 1, { activation: 'glu' }), /layer odd .*activation/],
    [plain('ReLU', { negative_slope: 0.1, threshold: 1 }), /layer p \(ReLU\)/],
    [plain('Flatten', { data_format: 'channels_first' }), /layer p \(Flatten\): data_format/],
    [plain('Lambda', { name: 'own' }), /layer own of class Lambda is not supported/],
    [{ ...chain(dense('inner', 1)), name: 'nested' } as unknown as Layer, /layer sequential of class Sequential/],
  ])('but rejects unsupported layers: %j', async (layer, problem) => {
    const { failure } = await failureOf(convert(chain(input(2), layer, dense('last', 1)), []), 'FILE_INVALID');
    expect(failure).toMatchObject({
      problem: expect.stringMatching(problem),
      hint: expect.stringMatching(/save the model again/),
    });
  });

  test('but rejects missing or misshapen weights', async () => {
    const model = chain(input(2), dense('a', 1, { use_bias: false }));
    for (const [name, shape, problem] of [
      ['b/kernel', [2, 1], /tensor a\/kernel is missing/],
      ['a/kernel', [1, 2], /has shape \[1,2\], but the layer expects \[2,1\]/],
    ] as const) {
      const { failure } = await failureOf(convert(model, [{ name, shape: [...shape] }]), 'FILE_INVALID');
      expect(failure).toMatchObject({ problem: expect.stringMatching(problem) });
    }
  });
});
