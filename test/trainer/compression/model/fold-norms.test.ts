import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { restoreTensors, type StoredTensor } from '../../../../src/compression/coded-tensor.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { CompressedModel } from '../../../../trainer/compression/model/compressed-model.ts';
import { foldNorms, type StoredModel } from '../../../../trainer/compression/model/fold-norms.ts';
import { createCompute } from '../../../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { encodeContainer } from '../../../../trainer/formats/mur/encode-container.ts';
import { readContainer } from '../../../../trainer/formats/mur/read-container.ts';
import { modelSpecOf } from '../../../../trainer/models/model-spec.ts';
import { type LayerCalls, type NetworkNode, network } from '../../../../trainer/models/network.ts';
import { residualNetwork } from '../../../../trainer/models/resnet.ts';
import { topologyOf } from '../../../../trainer/models/zoo.ts';

type Build = (layers: LayerCalls, x: NetworkNode) => NetworkNode;

const image = [6, 6, 3];
/** A batch norm after each layer type, including layers that it cannot be folded into. */
const networks: Record<string, readonly [shape: readonly number[], Build]> = {
  'behind layers that can take it in': [
    image,
    ({ Conv2D, DepthwiseConv2D, SeparableConv2D, BatchNormalization, Flatten, Dense, ReLU }, x) => {
      const first = ReLU(BatchNormalization(Conv2D(x, { filters: 4, kernelSize: 3, useBias: false })));
      const second = BatchNormalization(DepthwiseConv2D(first, { kernelSize: 2, depthMultiplier: 2 }), {
        scale: false,
      });
      const third = BatchNormalization(SeparableConv2D(second, { filters: 5, kernelSize: 2 }), { center: false });
      return Dense(BatchNormalization(Dense(Flatten(third), { units: 7 })), { units: 2 });
    },
  ],
  'behind layers that cannot': [
    image,
    ({ Conv2D, Conv2DTranspose, BatchNormalization, Add, Flatten, Dense }, x) => {
      const first = BatchNormalization(
        Conv2D(BatchNormalization(x), { filters: 3, kernelSize: 1, activation: 'relu' }),
      );
      const shared = Conv2DTranspose(first, { filters: 3, kernelSize: 1 });
      const rows = Dense(Flatten(Add([BatchNormalization(shared), shared])), { units: 6, loraRank: 2 });
      return Dense(BatchNormalization(rows), { units: 2 });
    },
  ],
  'behind kernels made of other numbers': [
    image,
    ({ Conv2D, BatchNormalization, Flatten, Dense }, x) => {
      const first = BatchNormalization(Conv2D(x, { filters: 3, kernelSize: 2, weightNorm: true }));
      return Dense(BatchNormalization(Dense(Flatten(first), { units: 7, hashedTo: 20 })), { units: 2 });
    },
  ],
  'behind another one': [
    [5],
    ({ Dense, BatchNormalization }, x) =>
      Dense(BatchNormalization(BatchNormalization(Dense(x, { units: 4 }))), { units: 2 }),
  ],
  'in a text': [
    [4],
    ({ Embedding, PositionEmbedding, BatchNormalization, TiedLogits }, x) => {
      const tokens = Embedding(x, { inputDim: 5, outputDim: 6 });
      return TiedLogits(BatchNormalization(PositionEmbedding(tokens)), { units: 5, tiedTo: tokens });
    },
  ],
};

function stored(shape: readonly number[], build: Build, tensorsOf = wholeTensors): StoredModel {
  const { topology } = topologyOf(network(shape, build));
  const { layout } = modelSpecOf(topology);
  const random = seededRandom('norms');
  const parameters = new Float32Array(layout.size);
  for (const { offset, size, role, initializer } of layout.tensors) {
    for (let i = offset; i < offset + size; i++) {
      // Variances must be positive.
      const value = initializer.mean + (initializer.deviation || 0.3) * random.normal();
      parameters[i] = role === 'statistic' ? Math.abs(value) + 0.1 : value;
    }
  }
  return { topology, tensors: tensorsOf(parameters, modelSpecOf(topology).layout) };
}

function wholeTensors(
  parameters: Float32Array,
  { tensors }: ReturnType<typeof modelSpecOf>['layout'],
): readonly StoredTensor[] {
  return tensors.map(({ offset, size }) => parameters.slice(offset, offset + size));
}

/** Quantizes the weights and leaves the running statistics unchanged. */
function codedTensors(
  parameters: Float32Array,
  layout: ReturnType<typeof modelSpecOf>['layout'],
): readonly StoredTensor[] {
  const coded = new CompressedModel(layout, { density: 1, levels: 4 }).tensors(parameters);
  return wholeTensors(parameters, layout).map((whole, i) =>
    layout.tensors[i]!.role === 'statistic' ? whole : coded[i]!,
  );
}

async function outputsOf({ topology, tensors }: StoredModel): Promise<Float32Array> {
  const compute = await createCompute({ topology, backend: 'wasm' });
  const { inputShape, layout } = modelSpecOf(topology);
  const parameters = new Float32Array(layout.size);
  restoreTensors(tensors, layout, parameters);
  const random = seededRandom('inputs');
  const entries = inputShape.reduce((product, side) => product * side, 1);
  const isText = layout.tensors[0]!.role === 'embedding';
  const inputs = Float32Array.from({ length: 3 * entries }, () => (isText ? random.below(5) : random.normal()));
  return compute.outputs(parameters, { count: 3, inputs });
}

const bytesOf = ({ topology, tensors }: StoredModel) =>
  encodeContainer({ model: { name: 'a model', topology }, fingerprint: '0123456789abcdef', tensors });

test.each(
  Object.entries(networks).flatMap(([name, [shape, build]]) =>
    [wholeTensors, codedTensors].map((tensorsOf) => [name, tensorsOf.name, stored(shape, build, tensorsOf)] as const),
  ),
)('folding batch norms %s (%s) preserves the outputs, also after saving', async (_name, _tensors, before) => {
  const after = foldNorms(before);
  const { layout } = modelSpecOf(after.topology);
  expect(layout.tensors.some(({ role }) => role === 'statistic')).toBe(false);
  const expected = await outputsOf(before);
  const outputs = await outputsOf(after);
  expect(Math.max(...expected.map(Math.abs))).toBeGreaterThan(0.05);
  const apart = outputs.map((value, i) => Math.abs(value - expected[i]!) / (1 + Math.abs(expected[i]!)));
  expect(Math.max(...apart)).toBeLessThan(1e-5);
  const { model, tensors } = await readContainer('a file', Readable.from([bytesOf(after)]));
  expect({ topology: model.topology, tensors }).toEqual(after);
});

test('folding shrinks a ResNet, whether quantized or not', () => {
  const { topology } = topologyOf(residualNetwork([8, 8, 3], 10, 1));
  const { layout } = modelSpecOf(topology);
  const random = seededRandom('resnet');
  const parameters = Float32Array.from({ length: layout.size }, () => random.uniform());
  for (const tensorsOf of [wholeTensors, codedTensors]) {
    const before = { topology, tensors: tensorsOf(parameters, layout) };
    expect(bytesOf(foldNorms(before)).length).toBeLessThan(bytesOf(before).length);
  }
});

test('a model without batch norms is unchanged', () => {
  const { topology } = topologyOf('mlp-100');
  const network = { topology, tensors: [] };
  expect(foldNorms(network)).toBe(network);
});
