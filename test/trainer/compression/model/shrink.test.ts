import { beforeAll, expect, test } from 'vitest';
import { restoreTensors, type StoredTensor } from '../../../../src/compression/coded-tensor.ts';
import type { CurvatureSource } from '../../../../trainer/compression/model/curvature.ts';
import { shrink } from '../../../../trainer/compression/model/shrink.ts';
import { createCompute } from '../../../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { digitsDataset } from '../../../../trainer/data/builtin/digits.ts';
import type { Container } from '../../../../trainer/formats/mur/container.ts';
import { encodeContainer } from '../../../../trainer/formats/mur/encode-container.ts';
import { modelSpecOf } from '../../../../trainer/models/model-spec.ts';
import { topologyOf } from '../../../../trainer/models/zoo.ts';
import { trainedContainer } from '../../../support/trained-container.ts';

const { topology } = topologyOf('mlp-100');
const { layout } = modelSpecOf(topology);
const dataset = digitsDataset({ seed: 1, train: 1500, test: 500 });
let container: Container;
let accuracyOf: (parameters: Float32Array) => Promise<number>;
let curvature: CurvatureSource;

beforeAll(async () => {
  container = await trainedContainer(topology, dataset, 150);
  const inputs = new Float32Array(784 * dataset.test.count);
  for (let index = 0; index < dataset.test.count; index++) dataset.test.read(index, inputs, 784 * index);
  const samples = { count: dataset.test.count, inputs, targets: new Float32Array(dataset.test.labels!) };
  const compute = await createCompute({ topology, backend: 'wasm' });
  accuracyOf = async (parameters) => (await compute.evaluate(parameters, samples)).accuracy!;
  const trained = new Float32Array(layout.size);
  restoreTensors(container.tensors, layout, trained);
  curvature = {
    model: compute,
    samples,
    layerInputs: (kernel) => compute.layerInputs(layout.tensors.indexOf(kernel), trained, samples),
  };
});

function accuracyOfTensors(tensors: readonly StoredTensor[]): Promise<number> {
  const parameters = new Float32Array(layout.size);
  restoreTensors(tensors, layout, parameters);
  return accuracyOf(parameters);
}

test.each([0.004, 0.02])(
  'accuracy drops by at most %f, and a larger limit gives a smaller file',
  { tags: 'slow' },
  async (loss) => {
    const tensors = await shrink(container.tensors, { layout, loss, accuracyOf, trialCost: 1, ...curvature });
    const before = await accuracyOfTensors(container.tensors);
    const after = await accuracyOfTensors(tensors);
    // Compare sample counts to avoid floating-point error.
    expect(Math.round(500 * (before - after))).toBeLessThanOrEqual(500 * loss);
    const ratio = encodeContainer(container).length / encodeContainer({ ...container, tensors }).length;
    expect(ratio).toBeGreaterThan(loss === 0.004 ? 1.2 : 2);
  },
);

test('still compresses tensors that lose nothing individually but too much together', { tags: 'slow' }, async () => {
  const trained = new Float32Array(layout.size);
  restoreTensors(container.tensors, layout, trained);
  const changeOf = (parameters: Float32Array) =>
    layout.tensors.reduce((sum, { offset, size }) => {
      let squares = 0;
      let changed = 0;
      for (let i = offset; i < offset + size; i++) {
        squares += trained[i]! ** 2;
        changed += (trained[i]! - parameters[i]!) ** 2;
      }
      return sum + changed / squares;
    }, 0);
  const isAlike = async (parameters: Float32Array) => (changeOf(parameters) < 0.8 ? 1 : 0);
  const tensors = await shrink(container.tensors, {
    layout,
    loss: 0.01,
    trialCost: 1,
    accuracyOf: isAlike,
    ...curvature,
  });
  const ratio = encodeContainer(container).length / encodeContainer({ ...container, tensors }).length;
  expect(ratio).toBeGreaterThan(2);
});

test('changes nothing if every change destroys the accuracy', { tags: 'slow' }, async () => {
  const parameters = new Float32Array(layout.size);
  restoreTensors(container.tensors, layout, parameters);
  const isUnchanged = async (others: Float32Array) => (others.every((value, i) => value === parameters[i]) ? 1 : 0);
  const tensors = await shrink(container.tensors, {
    layout,
    loss: 0.01,
    trialCost: 1,
    accuracyOf: isUnchanged,
    ...curvature,
  });
  const after = new Float32Array(layout.size);
  restoreTensors(tensors, layout, after);
  expect(after).toEqual(parameters);
});
