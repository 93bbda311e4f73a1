import { memory } from '@tensorflow/tfjs-core';
import { expect, test, vi } from 'vitest';
import type { StoredTensor } from '../../../src/compression/coded-tensor.ts';
import { onProgress } from '../../../src/support/progress.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { createCompute } from '../../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { type Container, parametersOf } from '../../../trainer/formats/mur/container.ts';
import type { MemorySamples } from '../../../trainer/inference/memory-samples.ts';
import { predict } from '../../../trainer/inference/predict.ts';
import { SavedModel } from '../../../trainer/inference/saved-model.ts';
import { sparseWeightsOf } from '../../../trainer/inference/sparse-weights.ts';
import { elementCount } from '../../../trainer/models/layers/layer.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { type Network, network } from '../../../trainer/models/network.ts';
import { transformer } from '../../../trainer/models/transformer.ts';
import { taskOf } from '../../../trainer/tasks/tasks.ts';
import { collect } from '../../fuzz/collect.ts';
import { layerModels, randomModel } from '../../interop/onnx/models.ts';

const CODEBOOK = Float32Array.of(-0.25, -0.125, 0.0625, 0.25);

const mlp = network([12, 12, 1], ({ Flatten, Dense }, x) => {
  const hidden = Dense(Dense(Flatten(x), { units: 301, activation: 'relu' }), { units: 99, activation: 'elu' });
  return Dense(Dense(hidden, { units: 130, activation: 'tanh', useBias: false, loraRank: 2 }), { units: 3 });
});
const cnn = network([7, 6, 40], ({ Conv2D, SeparableConv2D, GlobalAveragePooling2D, Dense }, x) => {
  const padded = Conv2D(x, { filters: 70, kernelSize: 3, padding: 'same', activation: 'relu' });
  const strided = Conv2D(padded, { filters: 65, kernelSize: [3, 2], strides: 2, padding: 'same', activation: 'swish' });
  const pointwise = Conv2D(strided, { filters: 80, kernelSize: 1 });
  return Dense(GlobalAveragePooling2D(SeparableConv2D(pointwise, { filters: 75, kernelSize: 2 })), { units: 3 });
});
const gpt = transformer({ vocabulary: 3, context: 17, width: 48, heads: 2, blocks: 1 });
const normalized = network([144], ({ Dense }, x) => Dense(x, { units: 200, weightNorm: true }));

/** Returns a model whose weight matrices are pruned at random. Every second one is also quantized. */
function pruned(model: Network, density: number): Container {
  const random = seededRandom(model.name);
  const { topology, layout } = modelSpecOf(model.toJSON());
  let matrices = 0;
  const tensors = layout.tensors.map(({ role, size }): StoredTensor => {
    if (role !== 'kernel') return new Float32Array(size).map(() => random.normal() / 2);
    const codes = new Uint8Array(size).map(() => (random.uniform() < density ? 1 + random.below(CODEBOOK.length) : 0));
    if (matrices++ % 2 === 0) return { codes, codebook: CODEBOOK };
    return Float32Array.from(codes, (code) => (code === 0 ? 0 : random.normal() / 4));
  });
  return { model: { name: model.name, topology }, fingerprint: '', tensors };
}

function sparseNames({ model, tensors }: Container, slowdown = 1): string[] {
  const spec = modelSpecOf(model.topology);
  return [...sparseWeightsOf(spec, tensors, slowdown).keys()].map((index) => spec.layout.tensors[index]!.name);
}

async function outputsOf(saved: SavedModel, samples: MemorySamples): Promise<Float32Array[]> {
  const outputs: Float32Array[] = [];
  await predict(saved, samples, (row) => outputs.push(row.outputs));
  return outputs;
}

test.each([
  ['an MLP', mlp, 3],
  ['a CNN', cnn, 4],
  ['a transformer', gpt, 4],
  ['a normalized layer', normalized, 0],
] as const)('%s gives the outputs and scores of its dense form', async (_, model, sparseLayers) => {
  const container = pruned(model, 0.04);
  expect(sparseNames(container)).toHaveLength(sparseLayers);
  const { topology, inputShape, outputShape } = modelSpecOf(container.model.topology);
  const parameters = parametersOf(container);
  const task = taskOf();
  const random = seededRandom(1);
  for (const backend of ['wasm', undefined] as const) {
    const saved = new SavedModel(container, { backend });
    const predictor = await saved.predictor();
    const dense = await createCompute({ topology, task, backend: predictor.backend });
    // A single sample replays the pass of the first one.
    for (const count of [1, 3, 1, 37, 1]) {
      const inputs = new Float32Array(count * elementCount(inputShape)).map(() => random.below(3));
      const targets = new Float32Array(count * elementCount(outputShape.slice(0, -1))).map(() => random.below(3));
      const samples = { count, inputs, targets };
      const [actual, expected] = [await predictor.outputs(samples), await dense.outputs(parameters, samples)];
      expect(actual).toHaveLength(expected.length);
      expect(Math.max(...actual.map((value, at) => Math.abs(value - expected[at]!)))).toBeLessThan(2e-5);
      const { loss } = await predictor.scores(samples, task);
      expect(loss / targets.length).toBeCloseTo((await dense.evaluate(parameters, samples)).loss, 4);
    }
    dense.dispose();
    expect(Buffer.from(parametersOf(saved.container()).buffer).equals(Buffer.from(parameters.buffer))).toBe(true);
  }
});

test('a layer stays dense if it has too many weights, or if the sparse kernel is slow', () => {
  for (const model of [mlp, cnn, gpt]) expect(sparseNames(pruned(model, 0.5))).toEqual([]);
  expect(sparseNames(pruned(mlp, 0.04), 16)).toEqual([]);
});

test('a backend without sparse kernels gives the same outputs and scores', async () => {
  const container = pruned(mlp, 0.04);
  const samples = {
    count: 2,
    inputs: new Float32Array(288).map((_, at) => Math.sin(at)),
    targets: Float32Array.of(0, 2),
  };
  const plain = await new SavedModel(container, { backend: 'cpu' }).predictor();
  const sparse = await new SavedModel(container, { backend: 'wasm' }).predictor();
  expect(plain.backend).toBe('cpu');
  const expected = Array.from(await sparse.outputs(samples), (value) => expect.closeTo(value, 4));
  expect([...(await plain.outputs(samples))]).toEqual(expected);
  expect((await plain.scores(samples, taskOf())).loss).toBeCloseTo((await sparse.scores(samples, taskOf())).loss, 4);
});

test('a model keeps only its dense layers in the heap, and frees them when it is dropped', async () => {
  const references: WeakRef<object>[] = [];
  const use = async () => {
    const container = pruned(mlp, 0.04);
    references.push(new WeakRef(container.tensors[0]!));
    const saved = new SavedModel(container, { backend: 'wasm' });
    await saved.predictor();
    return saved;
  };
  const settled = async () => {
    await collect();
    return memory().numBytes;
  };
  await use();
  const before = await settled();
  const models = [await use()];
  const held = await settled();
  expect(references.map((reference) => reference.deref())).toEqual([undefined, undefined]);
  expect(held - before).toBe(4 * (301 + 99 + 2 * (99 + 130) + 131 * 3));
  await outputsOf(models[0]!, [new Float32Array(144)]);
  expect(memory().numBytes).toBe(held);
  models.pop();
  await vi.waitFor(async () => expect(await settled()).toBe(before), { timeout: 60_000 });
});

test('an image model takes arrays of pixels, on either scale, and counts its progress', async () => {
  const saved = new SavedModel(pruned(mlp, 0.04), { backend: 'wasm' });
  const levels = Array.from({ length: 144 }, (_, at) => (at % 4) * 85);
  const [expected] = await outputsOf(saved, [levels]);
  const rows = Array.from({ length: 12 }, (_, row) => levels.slice(12 * row, 12 * row + 12));
  expect(await outputsOf(saved, [rows, Float32Array.from(levels), Uint8ClampedArray.from(levels)])).toEqual(
    Array(3).fill(expected),
  );
  const counts: number[] = [];
  using _ = onProgress(({ done }) => counts.push(done));
  const shares = await outputsOf(saved, Array(300).fill(Float32Array.from(levels, (level) => level / 255)));
  expect([...shares[299]!]).toEqual(Array.from(expected!, (value) => expect.closeTo(value, 5)));
  expect(counts).toEqual([0, 256, 300, 300]);
  await expect(outputsOf(saved, [levels.with(5, -1)])).rejects.toThrow('the value -1 is out of range');
  await expect(outputsOf(saved, [levels, levels.slice(1)])).rejects.toThrow(/sample 2.*12 x 12 x 1/);
});

test.for(layerModels)('single samples give the outputs of their batch: %s', async ([, topology]) => {
  const predictor = await new SavedModel(randomModel(topology), {}).predictor();
  const size = elementCount(predictor.spec.inputShape);
  const random = seededRandom('samples');
  // Small integers are also tokens.
  const inputs = new Float32Array(3 * size).map(() => random.below(3));
  const singles: number[] = [];
  for (let at = 0; at < inputs.length; at += size)
    singles.push(...(await predictor.outputs({ count: 1, inputs: inputs.subarray(at, at + size) })));
  expect(singles).toEqual(
    Array.from(await predictor.outputs({ count: 3, inputs }), (value) => expect.closeTo(value, 4)),
  );
});
