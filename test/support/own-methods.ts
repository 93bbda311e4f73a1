import {
  definePruner,
  defineQuantizer,
  defineStrategy,
  type StatefulContext,
  type TensorContext,
  topK,
} from 'murmuration';

const mistakes: ((values: Float32Array, parameters: Record<string, number>) => unknown)[] = [
  () => JSON.parse('{'),
  (values) => values.subarray(1),
  (values) => values.fill(Number.NaN, 2, 3),
  (values) => ({ indices: [values.length] }),
  () => ({ indices: [3, 1, 3] }),
  () => ({ indices: [0.5] }),
  () => ({ indices: [0, 1], values: [1] }),
  () => undefined,
  (values) => topK(values, 2),
  async (values) => values,
  (values) => values.fill(-1),
  (values, { misspelled }) => values.fill(misspelled!),
  (values) => ({ indices: topK(values.fill(Number.NaN, 5), 2) }),
];
const parameters = { mistake: { default: 0, min: 0, max: mistakes.length - 1, isInteger: true } };

const err = (values: Float32Array, { parameters }: TensorContext<'mistake'>) =>
  mistakes[parameters.mistake]!(values, parameters) as Float32Array;

export const wrongStrategy = defineStrategy({ name: 'mistaken', parameters, compress: err });
export const wrongPruner = definePruner({ name: 'mistaken', parameters, score: err });
export const wrongQuantizer = defineQuantizer({ name: 'mistaken', codebook: (weights) => weights });

export const signs = defineStrategy({
  name: 'signs',
  compress: (residual) => residual.map((value) => (value < 0 ? -0.001 : 0.001)),
});

const momentum = {
  createState: (size: number) => new Float32Array(size),
  outerOptimizer: (update: Float32Array, { state }: StatefulContext<never, Float32Array>) =>
    update.map((change, i) => (state[i] = 0.5 * state[i]! + 0.5 * change)),
};

export const streamed = defineStrategy({ name: 'streamed', localSteps: 2, partitions: 3, ...momentum });

export const randomK = defineStrategy({
  name: 'random-k',
  localSteps: 2,
  partitions: 2,
  compress: (residual, { random }) => ({
    indices: random.shuffle([...residual.keys()]).slice(0, residual.length / 2),
  }),
  ...momentum,
});
