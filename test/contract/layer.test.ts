/** @module-tag slow */
import { type Tensor, tensor } from '@tensorflow/tfjs-core';
import { describe, expect, test } from 'vitest';
import { seededRandom } from '../../src/support/random.ts';
import { onBackend } from '../../trainer/compute/backends.ts';
import { type Compute, isGpu } from '../../trainer/compute/compute.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import type { Minibatch } from '../../trainer/data/dataset.ts';
import { parametersOf } from '../../trainer/formats/mur/container.ts';
import { encodeContainer } from '../../trainer/formats/mur/encode-container.ts';
import { readContainer } from '../../trainer/formats/mur/read-container.ts';
import { initialParameters } from '../../trainer/models/initial-parameters.ts';
import { elementCount } from '../../trainer/models/layers/layer.ts';
import { layers } from '../../trainer/models/layers/layers.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';
import { needing, testedBackends } from '../support/backends.ts';
import { inPieces } from '../support/containers.ts';
import { behind, chain, examples, graphs, layer, row } from '../support/layer-examples.ts';
import { layersModel } from '../support/layers-model.ts';
import { scale } from '../support/toy-layer.ts';

layers.set('Scale', scale);

/**
 * Layers that TensorFlow.js lacks or implements differently. It also writes the activation `gelu_new` but cannot read
 * it.
 */
const ours = ['GroupNormalization', 'PositionEmbedding', 'MultiHeadAttention', 'TiedLogits', 'Scale', 'Softmax'];

/** Returns dense random samples, so that every weight has a gradient. An embedding gets integers. */
function randomBatch(topology: unknown, count: number, seed = 1): Minibatch {
  const random = seededRandom(seed);
  const { inputShape, outputShape, nodes } = modelSpecOf(topology);
  const tokens = nodes[0]!.config['input_dim'] as number | undefined;
  return {
    count,
    inputs: Float32Array.from({ length: count * elementCount(inputShape) }, () =>
      tokens === undefined ? random.uniform() : random.below(tokens),
    ),
    targets: Float32Array.from({ length: count }, () => random.below(outputShape.at(-1)!)),
    seed: 7,
  };
}

/** Returns the initial parameters of a run, but with nonzero biases. */
function randomParameters(topology: unknown, seed = 1): Float32Array {
  const random = seededRandom(seed);
  return initialParameters(modelSpecOf(topology).layout, random).map((entry) => entry + 0.1 * random.normal());
}

/** Selects the entries to check in each tensor: the first and a few others. */
const TRIED = 8;

function triedEntries({ layout }: Compute): number[] {
  return layout.tensors.flatMap(({ offset, size }) =>
    Array.from({ length: Math.min(TRIED, size) }, (_, k) => offset + Math.floor((k * size) / Math.min(TRIED, size))),
  );
}

interface NumericGradient {
  readonly loss: number;
  readonly entries: readonly (readonly [place: number, entry: number])[];
}

const numericGradients = new Map<unknown, Promise<NumericGradient>>();

/**
 * Finite differences are cached per topology and shared by all backends, because some compute the many losses slowly.
 */
function numericGradient(topology: unknown, parameters: Float32Array, batch: Minibatch): Promise<NumericGradient> {
  const known = numericGradients.get(topology);
  if (known !== undefined) return known;
  const made = centralDifferences(topology, parameters, batch);
  numericGradients.set(topology, made);
  return made;
}

/** Returns d(loss)/d(parameter) in training mode for the checked entries. */
async function centralDifferences(
  topology: unknown,
  parameters: Float32Array,
  batch: Minibatch,
): Promise<NumericGradient> {
  const compute = await createCompute({ topology, backend: 'cpu' });
  const step = 2 ** -8;
  const unused = new Float32Array(parameters.length);
  const entries: (readonly [number, number])[] = [];
  for (const i of triedEntries(compute)) {
    const above = parameters.slice();
    const below = parameters.slice();
    above[i] = above[i]! + step;
    below[i] = below[i]! - step;
    const rise = (await compute.gradient(above, batch, unused)) - (await compute.gradient(below, batch, unused));
    entries.push([i, rise / (above[i]! - below[i]!)]);
  }
  await compute.measure(parameters, batch);
  const loss = await compute.loss(parameters, batch);
  compute.dispose();
  return { loss, entries };
}

test('every registered layer is tested', () => {
  expect([...Object.keys(examples), ...Object.keys(graphs)].sort()).toEqual([...layers.keys()].sort());
});

const alone = Object.entries(examples).flatMap(([className, list]) =>
  list.map(([shape, config]) => {
    const subject = layer(className, config);
    /** A layer that preserves the shape and has trainable weights. */
    const before = layer('Dense', { units: shape.at(-1)!, activation: 'tanh' });
    const first = chain(shape, subject, ...behind);
    const takesTokens = className === 'Embedding';
    return [
      className,
      JSON.stringify(config),
      takesTokens ? [first] : [first, chain(shape, before, subject, ...behind)],
    ];
  }),
);
const together = Object.entries(graphs).map(([className, topology]) => [className, 'in a graph', [topology]]);

describe.each([...alone, ...together] as [string, string, unknown[]][])(
  'layer %s %s',
  (className, config, topologies) => {
    const last = topologies.at(-1)!;

    if (!ours.includes(className) && !config.includes('gelu_new'))
      test('matches the output of TensorFlow.js', async () => {
        const compute = await createCompute({ topology: last, backend: 'cpu' });
        const parameters = randomParameters(last);
        const batch = randomBatch(last, 3);
        const outputs = await compute.outputs(parameters, batch);
        await onBackend('cpu', async () => {
          const model = await layersModel(last, parameters);
          const expected = model.predict(tensor(batch.inputs, [3, ...modelSpecOf(last).inputShape])) as Tensor;
          const apart = expected.dataSync<'float32'>().map((value, i) => Math.abs(value - outputs[i]!));
          expect(Math.max(...apart)).toBeLessThan(1e-5);
        });
      });

    test('round-trips through JSON and a .mur file', async () => {
      const { topology, layout } = modelSpecOf(last);
      expect(modelSpecOf(JSON.parse(JSON.stringify(topology)))).toEqual(modelSpecOf(last));
      const parameters = randomParameters(topology);
      const tensors = layout.tensors.map(({ offset, size }) => parameters.slice(offset, offset + size));
      const container = { model: { name: 'a model', topology }, fingerprint: '0123456789abcdef', tensors };
      const read = await readContainer('a file', inPieces(encodeContainer(container)));
      expect(read.model.topology).toEqual(topology);
      expect(parametersOf(read)).toEqual(parameters);
    });

    for (const backend of testedBackends.filter((name) => !isGpu(name)))
      test(`has the same gradient at a later step as at the first one on ${backend}`, needing(backend), async () => {
        for (const topology of topologies) {
          const compute = await createCompute({ topology, backend });
          const steps = [3, 3, 2, 3].map((count, step) => {
            const parameters = randomParameters(topology, step);
            const batch = randomBatch(topology, count, step);
            return { parameters, batch: { ...batch, seed: step }, gradient: new Float32Array(parameters.length) };
          });
          for (const { parameters, batch, gradient } of steps) await compute.gradient(parameters, batch, gradient);
          compute.dispose();
          for (const { parameters, batch, gradient } of steps) {
            const fresh = await createCompute({ topology, backend });
            const first = new Float32Array(parameters.length);
            await fresh.gradient(parameters, batch, first);
            expect(gradient).toEqual(first);
            fresh.dispose();
          }
        }
      });

    // A GPU compiles every program separately, which is slow on a software driver, so only one variant of each layer is
    // tested there.
    const isFirst = JSON.stringify(examples[className]?.[0]?.[1] ?? {}) === config || config === 'in a graph';
    const backends = testedBackends.filter((name) => !isGpu(name) || isFirst || className === 'Activation');
    for (const backend of backends)
      test(`has the gradient of finite differences on ${backend}`, needing(backend), async () => {
        for (const topology of isGpu(backend) ? [last] : topologies) {
          const compute = await createCompute({ topology, backend });
          const parameters = randomParameters(topology);
          const batch = randomBatch(topology, 3);
          const gradient = new Float32Array(parameters.length);
          const loss = await compute.gradient(parameters, batch, gradient);
          const expected = await numericGradient(topology, parameters, batch);
          // A stochastic layer computes a different function in training.
          if (className !== 'Dropout') expect(loss).toBeCloseTo(expected.loss, 5);
          const worst = Math.max(...expected.entries.map(([i, entry]) => Math.abs(entry - gradient[i]!)));
          expect(worst).toBeLessThan(1e-3);
          expect(Math.max(...gradient.map(Math.abs))).toBeGreaterThan(1e-2);
          compute.dispose();
        }
      });
  },
);

test('a custom layer needs one file and one line, and a model that uses it learns', async () => {
  const topology = chain(row, layer('Scale'), layer('Dense', { units: 3 }));
  const compute = await createCompute({ topology, backend: null });
  const parameters = randomParameters(topology);
  const batch = randomBatch(topology, 8);
  const gradient = new Float32Array(parameters.length);
  const { offset, size } = compute.layout.tensors[0]!;
  const before = await compute.loss(parameters, batch);
  const factors = parameters.slice(offset, offset + size);
  for (let step = 0; step < 20; step++) {
    await compute.gradient(parameters, batch, gradient);
    gradient.forEach((entry, i) => {
      parameters[i]! -= 0.3 * entry;
    });
  }
  expect(await compute.loss(parameters, batch)).toBeLessThan(before - 0.05);
  expect(parameters.slice(offset, offset + size)).not.toEqual(factors);
  compute.dispose();
});
