import { type Tensor, tensor } from '@tensorflow/tfjs-core';
import { describe, expect, test } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import { onBackend } from '../../../../trainer/compute/backends.ts';
import { createCompute } from '../../../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { layersModelJson } from '../../../../trainer/formats/interchange/write-layers-model.ts';
import { initialParameters } from '../../../../trainer/models/initial-parameters.ts';
import { elementCount } from '../../../../trainer/models/layers/layer.ts';
import { modelSpecOf } from '../../../../trainer/models/model-spec.ts';
import { network } from '../../../../trainer/models/network.ts';
import { topologyOf, zooNames } from '../../../../trainer/models/zoo.ts';
import { failureOf } from '../../../support/failures.ts';
import { layersModel } from '../../../support/layers-model.ts';

/** TensorFlow.js has no attention. */
const readable = zooNames.filter((name) => name !== 'gpt-char').map((name) => [name, topologyOf(name).topology]);
const adapted = network([6], ({ Dense, Softmax }, row) =>
  Dense(Softmax(Dense(row, { units: 5, loraRank: 2 })), { units: 3, loraRank: 1, useBias: false }),
);

test.each([...readable, ['a network with adapters', adapted.toJSON()]] as [string, unknown][])(
  'TensorFlow.js reads %s back, and it computes the same',
  async (name, topology) => {
    const compute = await createCompute({ topology, backend: 'wasm' });
    const random = seededRandom(name);
    const parameters = initialParameters(compute.layout, random).map((entry) => entry + 0.01 * random.uniform());
    const { inputShape } = modelSpecOf(topology);
    const count = 3;
    const inputs = Float32Array.from({ length: count * elementCount(inputShape) }, () => random.uniform());
    const expected = await compute.outputs(parameters, { count, inputs });
    await onBackend('wasm', async () => {
      const model = await layersModel(topology, parameters, { classes: ['a', 'b'] });
      expect(model.getUserDefinedMetadata()).toEqual({ classes: ['a', 'b'] });
      const outputs = (model.predict(tensor(inputs, [count, ...inputShape])) as Tensor).dataSync<'float32'>();
      const largest = Math.max(1, ...expected.map(Math.abs));
      const apart = outputs.map((output, at) => Math.abs(output - expected[at]!) / largest);
      expect(Math.max(...apart)).toBeLessThan(1e-5);
    });
    compute.dispose();
  },
);

describe('a feature that TensorFlow.js lacks is reported with a hint:', () => {
  test.each([
    [
      'gpt-char',
      topologyOf('gpt-char').topology,
      /no PositionEmbedding layer, which position_embedding_1 needs; use --to safetensors/,
    ],
    [
      'an activation',
      modelSpecOf(network([4], ({ Dense }, row) => Dense(row, { units: 2, activation: 'gelu_new' })).toJSON()).topology,
      /the activation gelu_new, which dense_1 uses; /,
    ],
  ])('%s', async (_what, topology, message) => {
    const error = await failureOf(() => layersModelJson(topology, {}), 'CONFIG_INVALID');
    expect(error.message).toMatch(message);
  });
});
