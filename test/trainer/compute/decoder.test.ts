import { backend as currentBackend, memory, profile } from '@tensorflow/tfjs-core';
import { expect, test } from 'vitest';
import { seededRandom } from '../../../src/support/random.ts';
import { onBackend } from '../../../trainer/compute/backends.ts';
import { isGpu } from '../../../trainer/compute/compute.ts';
import { Decoder } from '../../../trainer/compute/decoder.ts';
import { createCompute } from '../../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { initialParameters } from '../../../trainer/models/initial-parameters.ts';
import { type ModelSpec, modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { type LayerCalls, type NetworkNode, network } from '../../../trainer/models/network.ts';
import { transformer } from '../../../trainer/models/transformer.ts';
import { describeOn, testedBackends } from '../../support/backends.ts';

const [VOCABULARY, CONTEXT, WIDTH] = [11, 7, 12];
const causal = { numHeads: 3, causal: true };

/** A language model with the given layers between its embedding and its head. */
function languageModel(body: (layers: LayerCalls, x: NetworkNode) => NetworkNode): ModelSpec {
  const model = network([CONTEXT], (layers, tokens) => {
    const x = layers.Embedding(tokens, { inputDim: VOCABULARY, outputDim: WIDTH });
    return layers.Dense(body(layers, x), { units: VOCABULARY });
  });
  return modelSpecOf(model.toJSON());
}

const cached: Record<string, ModelSpec> = {
  'a GPT': modelSpecOf(
    transformer({ vocabulary: VOCABULARY, context: CONTEXT, width: WIDTH, heads: 2, blocks: 2 }).toJSON(),
  ),
  'no attention': languageModel((layers, x) => layers.PositionEmbedding(x)),
  'LoRA, and weights that are normalized or hashed': languageModel(({ Dense, MultiHeadAttention }, x) => {
    const adapted = Dense(x, { units: WIDTH, loraRank: 2, activation: 'gelu' });
    return Dense(MultiHeadAttention(Dense(adapted, { units: 6, weightNorm: true }), causal), { units: 5, hashedTo: 9 });
  }),
  'parallel attention, with positions added after it': languageModel((layers, x) => {
    const deep = layers.MultiHeadAttention(layers.PReLU(layers.MultiHeadAttention(x, causal)), causal);
    const gated = layers.Multiply([x, layers.Softmax(layers.MultiHeadAttention(layers.ELU(x), causal))]);
    const joined = layers.BatchNormalization(layers.Concatenate([deep, layers.Dropout(gated, { rate: 0.5 })]));
    return layers.PReLU(layers.PositionEmbedding(layers.PReLU(joined)), { sharedAxes: [1] });
  }),
};

const recomputed: Record<string, ModelSpec> = {
  'attention that is not causal': languageModel(({ MultiHeadAttention }, x) =>
    MultiHeadAttention(MultiHeadAttention(x, { numHeads: 2 }), causal),
  ),
  'a causal convolution': languageModel((layers, x) => {
    const image = layers.Reshape(layers.MultiHeadAttention(x, causal), { targetShape: [CONTEXT, 1, WIDTH] });
    const padded = layers.ZeroPadding2D(image, {
      padding: [
        [2, 0],
        [0, 0],
      ],
    });
    const mixed = layers.Conv2D(padded, { filters: WIDTH, kernelSize: [3, 1] });
    return layers.PositionEmbedding(layers.Add([x, layers.Reshape(mixed, { targetShape: [CONTEXT, WIDTH] })]));
  }),
  'group norm and a pooled gate': languageModel((layers, x) => {
    const gate = layers.Reshape(layers.Dense(layers.GlobalAveragePooling1D(x), { units: WIDTH }), {
      targetShape: [1, WIDTH],
    });
    return layers.Multiply([layers.GroupNormalization(x, { groups: 2 }), layers.PositionEmbedding(gate)]);
  }),
  'a last layer that mixes positions': modelSpecOf(
    network([CONTEXT], ({ Dense, Reshape }, tokens) =>
      Reshape(Dense(tokens, { units: CONTEXT * VOCABULARY }), { targetShape: [CONTEXT, VOCABULARY] }),
    ).toJSON(),
  ),
};

function randomParameters({ layout }: ModelSpec): Float32Array {
  const random = seededRandom(1);
  return initialParameters(layout, random).map((entry) => entry + 0.2 * random.normal());
}

const text = [3, 1, 4, 1, 5, 9, 2, 6, 5, 3, 5];
/** A prompt, single tokens, several at once, a sliding window, a repetition, and other texts that share a beginning or nothing. */
const requests = [...[2, 3, 4, 6, 7, 8, 9, 11, 11].map((length) => text.slice(0, length)), [5, 9, 7], [8], [8, 0]];

describeOn(testedBackends, 'a decoder', (backend) => {
  // A GPU compiles every program separately, which is slow on a software driver, so it gets only the first model.
  const models = Object.entries({ ...cached, ...recomputed });
  test.each(isGpu(backend) ? models.slice(0, 1) : models)(
    'gives the logits of the padded window for %s',
    async (_, spec) => {
      const compute = await createCompute({ topology: spec.topology, backend });
      const parameters = randomParameters(spec);
      using decoder = await Decoder.open(backend, spec, parameters);
      for (const tokens of requests) {
        const window = tokens.slice(-CONTEXT);
        const inputs = Float32Array.from({ length: CONTEXT }, (_, position) => window[position] ?? 0);
        const expected = (await compute.outputs(parameters, { count: 1, inputs })).subarray(
          (window.length - 1) * VOCABULARY,
        );
        const logits = await decoder.nextLogits(tokens);
        expect(logits).toHaveLength(VOCABULARY);
        expect(Math.max(...logits.map((logit, i) => Math.abs(logit - expected[i]!)))).toBeLessThan(2e-5);
      }
      compute.dispose();
    },
  );
});

test.each(Object.entries(cached))('a further token multiplies the weights with one row for %s', async (_, spec) => {
  using decoder = await Decoder.open('cpu', spec, randomParameters(spec));
  await decoder.nextLogits(text.slice(0, 4));
  const { kernels } = await profile(() => decoder.nextLogits(text.slice(0, 5)));
  const products = kernels.filter(({ name }) => name === '_FusedMatMul');
  expect(new Set(products.map(({ outputShapes }) => outputShapes[0]!.at(-2)))).toEqual(new Set([1]));
});

test.each(Object.entries(cached))('a decoder frees its weights, caches and recordings for %s', async (_, spec) => {
  const held = () => onBackend('wasm', () => [memory().numTensors, currentBackend().numDataIds()]);
  const before = await held();
  {
    using decoder = await Decoder.open('wasm', spec, randomParameters(spec));
    for (const tokens of requests) await decoder.nextLogits(tokens);
  }
  expect(await held()).toEqual(before);
});
