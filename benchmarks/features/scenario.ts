import { defineScenario, type NetworkNode, network, transformer } from 'murmuration';

/** The scenario of the benchmark `features`. `python/benchmarks/features/models.py` has the same models in PyTorch. */

const { MODEL = 'small-mlp', STEPS = '1', DENSITY, TEXT = '' } = process.env;
const DIGIT = [28, 28, 1];
const VOCABULARY = 65;

const mlp = (widths: readonly number[]) =>
  network(DIGIT, (layers, input) => {
    const hidden = (x: NetworkNode, units: number) => layers.Dense(x, { units, activation: 'relu' });
    return layers.Dense(widths.reduce(hidden, layers.Flatten(input)), { units: 10 });
  });

const cnn = () =>
  network(DIGIT, (layers, input) => {
    const block = (x: NetworkNode, filters: number) =>
      layers.MaxPooling2D(layers.Conv2D(x, { filters, kernelSize: 3, padding: 'same', activation: 'relu' }), {
        poolSize: 2,
      });
    return layers.Dense(layers.Flatten([24, 72].reduce(block, input)), { units: 10 });
  });

const separable = () =>
  network(DIGIT, (layers, input) => {
    const rectified = (x: NetworkNode) => layers.ReLU(layers.BatchNormalization(x));
    const block = (x: NetworkNode, filters: number) => {
      const filtered = rectified(layers.DepthwiseConv2D(x, { kernelSize: 5, padding: 'same' }));
      return rectified(layers.Conv2D(filtered, { filters, kernelSize: 1 }));
    };
    const stem = layers.Conv2D(input, { filters: 24, kernelSize: 3, padding: 'same' });
    return layers.Dense(layers.GlobalAveragePooling2D([40, 72].reduce(block, stem)), { units: 10 });
  });

const models = {
  'small-mlp': () => mlp([200]),
  'large-mlp': () => mlp([1536, 1536, 768]),
  cnn,
  separable,
  'small-gpt': () => transformer({ vocabulary: VOCABULARY, context: 256, width: 96, heads: 3, blocks: 3 }),
  'large-gpt': () => transformer({ vocabulary: VOCABULARY, context: 256, width: 512, heads: 8, blocks: 4 }),
};
const isGpt = MODEL.endsWith('gpt');
const batchSize = isGpt ? 2 : 48;

export default defineScenario({
  name: MODEL,
  peers: 1,
  model: models[MODEL as keyof typeof models](),
  data: isGpt ? { kind: 'text', path: TEXT, context: 256, test: 1 } : { kind: 'digits', train: 2400, test: 48 },
  training: { optimizer: 'adamw', batchSize, learningRate: 0.001 },
  compression: DENSITY === undefined ? {} : { enabled: true, density: Number(DENSITY), levels: 16 },
  evaluation: { everySamples: 1e9, samples: 1 },
  limits: { samples: batchSize * Number(STEPS) },
});
