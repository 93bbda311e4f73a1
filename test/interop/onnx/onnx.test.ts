/** @module-tag python */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Tensor } from 'onnxruntime-web';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { openCompute } from '../../../api/open-model.ts';
import { uniformQuantizer } from '../../../src/compression/quantizers/fixed-point.ts';
import { densityKMeans } from '../../../src/compression/quantizers/k-means.ts';
import { quantizers } from '../../../src/compression/quantizers/quantizers.ts';
import { sixteenBitQuantizer } from '../../../src/compression/quantizers/sixteen-bits.ts';
import { roundTo } from '../../../src/kernels/elementwise.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { digitsDataset } from '../../../trainer/data/builtin/digits.ts';
import { imagePreparation } from '../../../trainer/data/images/normalization.ts';
import type { Preparation } from '../../../trainer/data/preparation.ts';
import { categoryHash } from '../../../trainer/data/tables/category-hash.ts';
import type { TablePreparation } from '../../../trainer/data/tables/table-preparation.ts';
import { inputsOf } from '../../../trainer/data/tables/table-samples.ts';
import { type Container, parametersOf } from '../../../trainer/formats/mur/container.ts';
import { encodeContainer } from '../../../trainer/formats/mur/encode-container.ts';
import type { Usage } from '../../../trainer/formats/mur/usage.ts';
import { encodeOnnx } from '../../../trainer/formats/onnx/encode-onnx.ts';
import { shrinkContainer } from '../../../trainer/inference/evaluate.ts';
import { labelProbability, type PredictedRow, topClass } from '../../../trainer/inference/prediction.ts';
import { openContainer } from '../../../trainer/machine/container-file.ts';
import { elementCount } from '../../../trainer/models/layers/layer.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { type Network, network } from '../../../trainer/models/network.ts';
import { restructured } from '../../../trainer/models/structures.ts';
import { transformer } from '../../../trainer/models/transformer.ts';
import { topologyOf } from '../../../trainer/models/zoo.ts';
import { builtInNames, loadScenario } from '../../../trainer/resolver/load.ts';
import { WarmRuns } from '../../api/warm-runs.ts';
import { murmur } from '../../bin/murmur.ts';
import { pixelsOf } from '../../support/digits-folder.ts';
import { chain, layer } from '../../support/layer-examples.ts';
import { Exports, expectClose, numbers, type Samples } from './exports.ts';
import { codeOfGuide, colorPng, expectAnswer, imageClassifier } from './guide.ts';
import { layerModels, quantized, randomModel, withTensors } from './models.ts';

const onWasm = openCompute({ backend: 'wasm' });
const runs = new WarmRuns();
let exported: Exports;
beforeAll(() => {
  exported = new Exports();
});
afterAll(() => exported[Symbol.asyncDispose]());

const linear = (inputs: readonly number[], units: number) => chain(inputs, layer('Flatten'), layer('Dense', { units }));
const unscaled = (shape: readonly number[]): Preparation['input'] => ({
  kind: 'numbers',
  shape: [...shape],
  mean: [0],
  deviation: [1],
});

/** Returns a classifier of numbers, and three samples. Those of an embedding are IDs. */
function onNumbers(topology: unknown): [Container, Samples] {
  const { inputShape, nodes } = modelSpecOf(topology);
  const random = seededRandom('samples');
  const ids = nodes[0]!.config['input_dim'] as number | undefined;
  const values = Array.from({ length: 3 * elementCount(inputShape) }, () =>
    ids === undefined ? 3 * random.normal() : random.below(ids),
  );
  const preparation = { input: unscaled(inputShape), outputs: null };
  return [randomModel(topology, { task: 'classification', preparation }), numbers(values, inputShape)];
}

function languageModel(topology: unknown): Container {
  const characters = String.fromCodePoint(
    ...Array(modelSpecOf(topology).outputShape.at(-1))
      .keys()
      .map((i) => 32 + i),
  );
  const input = { kind: 'text', tokens: { kind: 'characters', characters } } as const;
  return randomModel(topology, { task: 'next-token', preparation: { input, outputs: null } });
}

function valuesOf({ prediction }: PredictedRow): number[] {
  return Object.values((prediction as { values: Record<string, number> }).values);
}

/** Feeds two texts of `length` tokens. `predict` and `sample` pad them with zeros instead. */
async function expectLogitsOfPaddedTexts(container: Container, length: number): Promise<void> {
  const [context, vocabulary] = modelSpecOf(container.model.topology).outputShape as [number, number];
  const texts = [3, 5].map((step) => Array.from({ length }, (_, at) => (1 + step * at) % vocabulary));
  const inputs = new Float32Array(2 * context);
  texts.forEach((text, at) => inputs.set(text, at * context));
  const compute = await onWasm(container.model.topology);
  const padded = await compute.outputs(parametersOf(container), { count: 2, inputs });
  const expected = [0, context].flatMap((from) => [
    ...padded.subarray(from * vocabulary, (from + length) * vocabulary),
  ]);
  compute.dispose();
  const tokens = new Tensor('int64', texts.flat(), [2, length]);
  for (const { logits, probabilities } of await exported.run(container, { tokens })) {
    expect(logits!.dims).toEqual([2, length, vocabulary]);
    expectClose(logits!.data, expected);
    const { place, certainty } = topClass(Float32Array.from(expected.slice(0, vocabulary)));
    expect(probabilities!.data[place]).toBeCloseTo(certainty, 4);
  }
}

describe('an export passes the checker, and gives the logits of predict', async () => {
  test.for(layerModels)('with %s', ([, topology]) => exported.expectLogitsOfPredict(...onNumbers(topology)));

  const scenarios = await Promise.all((await builtInNames()).map(loadScenario));
  const byModel = [...Map.groupBy(scenarios, ({ model }) => model)].map(
    ([model, users]) => [users.map(({ name }) => name).join(', '), model, users[0]!.data?.kind] as const,
  );
  test.for(byModel)('for the model of %s', async ([, model, dataKind]) => {
    const built = typeof model === 'function' ? await model({ sampleShape: [32], outputShape: [32, 65] }) : model;
    const { topology } = topologyOf(built as Network | string);
    if (dataKind === 'text') return expectLogitsOfPaddedTexts(languageModel(topology), 20);
    const container = randomModel(topology);
    await exported.expectLogitsOfPredict(container, exported.randomPixels(container));
  });
});

describe('a language model', () => {
  const causal = transformer({ vocabulary: 11, context: 6, width: 8, heads: 2, blocks: 1 }).toJSON();

  test.for([1, 6])('takes %i of 6 tokens', (length) => expectLogitsOfPaddedTexts(languageModel(causal), length));

  test.for([
    ['attention that is not causal', layer('MultiHeadAttention', { num_heads: 2 })],
    ['a slope for each position', layer('PReLU')],
    ['a normalization over positions', layer('GroupNormalization', { groups: 2 })],
  ] as const)('has a fixed length with %s', async ([, mixer]) => {
    const embedding = layer('Embedding', { input_dim: 11, output_dim: 4 });
    const container = languageModel(chain([6], embedding, mixer, layer('Dense', { units: 11 })));
    expect((await exported.python.describe(exported.export(container))).inputs).toEqual({ tokens: ['batch', 6] });
    await expectLogitsOfPaddedTexts(container, 6);
  });

  test('has its vocabulary in the metadata', async () => {
    const { inputs, metadata } = await exported.python.describe(exported.export(languageModel(causal)));
    expect(inputs).toEqual({ tokens: ['batch', 'length'] });
    expect(JSON.parse(metadata['preparation']!).input.tokens.characters).toBe(' !"#$%&\'()*');
  });
});

describe('the graph preprocesses', () => {
  const classifying = (input: Preparation['input']): Usage => ({
    task: 'classification',
    preparation: { input, outputs: ['a', 'b', 'c'] },
  });

  test('color images, and leaves resizing to the metadata', async () => {
    const preparation = imagePreparation([4, 6, 3], ['cat', 'dog', 'Möwe']);
    const container = randomModel(linear([72], 3), { task: 'classification', preparation });
    await exported.expectLogitsOfPredict(container, exported.randomPixels(container));
    const { inputs, metadata } = await exported.python.describe(exported.export(container));
    expect(inputs).toEqual({ pixels: ['batch', 4, 6, 3] });
    expect(metadata).toMatchObject({ task: 'classification', classes: '["cat","dog","Möwe"]' });
    expect(metadata['input']).toMatch(/^RGB bytes .* stretch it to width 6 and height 4 /);
  });

  test('arrays with missing and large values', async () => {
    const input = { kind: 'numbers' as const, shape: [2], mean: [1.7e9, -3], deviation: [10, 0.5] };
    const samples = numbers([1.7e9 + 7, Number.NaN, Number.NEGATIVE_INFINITY, -2.5, 1.7e9 - 1, -4], [2]);
    await exported.expectLogitsOfPredict(randomModel(linear([2], 3), classifying(input)), samples);
  });

  const hashes = ['Oslo', 'Lima'].map((city) => categoryHash(city, false));
  const cities = ['oslo', 'Quito', null, 'Lima', 'Accra'];
  const cityHashes = cities.map((city) => (city === null ? -1 : categoryHash(city, false)));
  type Cells = readonly (string | number | null)[];
  const columns: readonly (readonly [TablePreparation['columns'][number], Cells])[] = [
    [{ kind: 'category', name: 'color', values: ['Red', 'blue'], missing: true }, ['Red', 'BLUE', '', 'teal', 'nan']],
    [
      { kind: 'number', name: 'age', mean: 40, deviation: 9, missing: true, maxDeviations: 3 },
      [31, null, 1e60, -900, 4],
    ],
    [{ kind: 'hashed', name: 'city', hashes, buckets: 5, caseSensitive: false, missing: true }, cities],
    [
      { kind: 'number', name: 'time', mean: 1.7e9, deviation: 2, missing: false },
      [1.7e9 + 41, 1.7e9, null, 1.7e9, 1.7e9],
    ],
    [{ kind: 'category', name: 'zip code', values: ['02139', '7'], missing: false }, ['2139', '7.0', '', '02139', '8']],
    [{ kind: 'hashed', name: 'home', hashes, buckets: 0, caseSensitive: false, missing: false }, cities],
    [{ kind: 'hashed', name: 'work', hashes: [], buckets: 2, caseSensitive: false, missing: false }, cities],
  ];

  test.for([
    ['every kind of column', columns],
    ['only numbers', columns.filter(([{ kind }]) => kind === 'number')],
    ['only categories', columns.filter(([{ kind }]) => kind === 'category').slice(0, 1)],
  ] as const)('a table with %s', async ([, chosen]) => {
    const input = { kind: 'table' as const, columns: chosen.map(([column]) => column), target: 'label' };
    // `predict` skips a row whose cells are all missing.
    const rows = chosen.length === 1 ? [0, 1, 3] : [0, 1, 2, 3, 4];
    const source = rows.map((row) => Object.fromEntries(chosen.map(([{ name }, cells]) => [name, cells[row]])));
    const feeds = chosen.map(([{ kind, name }, all]) => {
      const cells = rows.map((row) => (kind === 'hashed' ? cityHashes : all)[row] ?? Number.NaN);
      const type = ({ number: 'float64', category: 'string', hashed: 'int64' } as const)[kind];
      return [name, new Tensor(type, cells as number[], [rows.length, 1])];
    });
    const container = randomModel(linear([inputsOf(input)], 3), classifying(input));
    await exported.expectLogitsOfPredict(container, { source, feeds: Object.fromEntries(feeds) });
  });

  test('categories in another case or with other spaces', async () => {
    // Together, these need more than one regular expression.
    const long = [...'123456789'].map((digit) => `z${digit}${' Long'.repeat(150)}`);
    const values = ['A', 'C++ (\\d)', 'New York', 'Straße', 'a', 'x|y', ...long, 'Éire'];
    const column = { kind: 'category' as const, name: 'place', values, missing: true };
    const number = { kind: 'number' as const, name: 'n', mean: 0, deviation: 1, missing: false };
    const input = { kind: 'table' as const, columns: [column, number], target: 'label' };
    const known = ['new York', ' NEW \u00a0york ', 'c++ (\\D)', 'STRASSE', ' a', 'A ', 'X|Y', 'éIRE'];
    const cells = [...known, ...long.map((text) => text.toLowerCase()), 'x', 'NewYork', 'C (1)', ' ', 'Null', '#N/A'];
    const source = cells.map((place) => ({ place, n: 1 }));
    const shape = [cells.length, 1];
    const ones = cells.map(() => 1);
    const feeds = { place: new Tensor('string', cells, shape), n: new Tensor('float64', ones, shape) };
    const container = randomModel(linear([inputsOf(input)], 3), classifying(input));
    await exported.expectLogitsOfPredict(container, { source, feeds });
  });

  test('columns whose names the graph uses too', async () => {
    const names = ['logits', '', '_0', 'dense_1/kernel'];
    const named = names.map((name) => ({ kind: 'number' as const, name, mean: 0, deviation: 1, missing: false }));
    const container = randomModel(linear([4], 3), classifying({ kind: 'table', columns: named, target: 'label' }));
    const inputs = ['logits_', '_', '_0', 'dense_1/kernel'];
    const feeds = Object.fromEntries(inputs.map((name, at) => [name, new Tensor('float64', [at], [1, 1])]));
    const asArray = { ...container, usage: classifying(unscaled([4])) };
    const [row] = await exported.predict(asArray, [[0, 1, 2, 3]]);
    for (const { logits } of await exported.run(container, feeds)) expectClose(logits!.data, [...row!.outputs]);
  });
});

describe('the outputs are those of predict', () => {
  const { source, feeds } = numbers([1, -2, 3, 0.5, 0, -1], [3]);
  async function outputsOf(topology: unknown, task: Usage['task'], preparation: Omit<Preparation, 'input'>) {
    const container = randomModel(topology, { task, preparation: { ...preparation, input: unscaled([3]) } });
    return { rows: await exported.predict(container, source), results: await exported.run(container, feeds) };
  }

  test.for([
    ['two logits', linear([3], 2)],
    ['one logit', linear([3], 1)],
    ['logits in a matrix', chain([3], layer('Dense', { units: 2 }), layer('Reshape', { target_shape: [2, 1] }))],
  ] as const)('for two classes with %s', async ([, topology]) => {
    const { rows, results } = await outputsOf(topology, 'classification', { outputs: ['no', 'sí'] });
    const expected = rows.flatMap(({ outputs: [no, yes] }) => [no! - yes!, yes! - no!].map(labelProbability));
    for (const { probabilities, classes } of results) {
      expect([probabilities!.dims, classes!.data]).toEqual([
        [2, 2],
        ['no', 'sí'],
      ]);
      expectClose(probabilities!.data, expected);
    }
  });

  test('for several labels', async () => {
    const { rows, results } = await outputsOf(linear([3], 3), 'labels', { outputs: ['a', 'b', 'c'] });
    const expected = rows.flatMap(({ outputs }) => [...outputs].map(labelProbability));
    for (const { probabilities } of results) expectClose(probabilities!.data, expected);
  });

  test('for a regression, in the units of its targets', async () => {
    const scale = [
      { mean: 1.7e9, deviation: 30 },
      { mean: -2, deviation: 0.1 },
    ];
    const { rows, results } = await outputsOf(linear([3], 2), 'regression', { outputs: ['time', 'price'], scale });
    const expected = rows.flatMap(valuesOf);
    for (const { predictions } of results) expectClose(predictions!.data, expected);
  });
});

describe('weights keep their size', () => {
  const twoLayers = network([8, 8, 4], ({ Conv2D, Flatten, Dense }, x) =>
    Dense(Flatten(Conv2D(x, { filters: 15, kernelSize: 3, activation: 'relu' })), { units: 9 }),
  );
  const [float, samples] = onNumbers(twoLayers.toJSON());
  const rounded = (round: (entries: Float32Array) => void) =>
    withTensors(float, (entries) => {
      const copy = entries.slice();
      round(copy);
      return copy;
    });
  const remainingOf = async (container: Container, config = {}) =>
    (await exported.python.describe(exported.export(container), config)).remaining;

  test.for([
    ['16 levels', quantized(float), 'UINT4', false],
    ['16 levels and a few zeros', quantized(float, { density: 0.99 }), 'UINT4', false],
    ['16 levels at density 0.1', quantized(float, { density: 0.1 }), 'UINT4', true],
    ['255 levels', quantized(float, { levels: 255 }), 'UINT8', false],
    ['255 levels at density 0.5', quantized(float, { levels: 255, density: 0.5 }), 'UINT8', true],
    ['16-bit fixed point', rounded((entries) => sixteenBitQuantizer.round!(entries, false)), 'INT16', false],
    ['float16', rounded((entries) => entries.set(entries.map(Math.f16round))), 'FLOAT16', false],
    ['bfloat16', rounded((entries) => roundTo('bfloat16', entries)), 'BFLOAT16', false],
    ['pruned float32', rounded((entries) => entries.fill(0, entries.length >> 1)), 'FLOAT', true],
    ['no survivors', quantized(float, { density: 0 }), undefined, false],
  ] as const)('with %s, and cost nothing in a run', async ([, container, type, isMasked]) => {
    await exported.expectLogitsOfPredict(container, samples);
    const { types, remaining } = await exported.python.describe(exported.export(container));
    expect([types['dense_1/kernel'], 'dense_1/kernel/mask' in types]).toEqual([type, isMasked]);
    expect(remaining).toEqual(await remainingOf(float));
  });

  test.for([
    [16, 1, 'INT4'],
    [16, 0.1, 'INT4'],
    [255, 1, 'INT8'],
  ] as const)('on a uniform grid of %i levels at density %f', async ([levels, density, type]) => {
    const container = quantized(float, { levels, density, quantizer: uniformQuantizer });
    const { types, operators } = await exported.python.describe(exported.export(container));
    expect(types['dense_1/kernel']).toBe(type);
    expect(operators.filter((name) => ['DequantizeLinear', 'Gather'].includes(name))).toEqual(
      Array(2).fill('DequantizeLinear'),
    );
    expect(await remainingOf(container, { 'session.disable_quant_qdq': '1' })).toEqual(await remainingOf(float));
  });

  const convolution = (settings: object) => layer('Conv2D', { filters: 16, kernel_size: 3, ...settings });
  test.for([
    ['LoRA', chain([32], layer('Dense', { units: 32, lora_rank: 4 }))],
    ['hashing and weight norm', chain([3, 3, 4], convolution({ hashed_to: 200, weight_norm: true }))],
    ['paired filters', chain([3, 3, 4], convolution({ paired: true }))],
    ['tied embeddings', transformer({ vocabulary: 11, context: 8, width: 16, heads: 2, blocks: 1 }).toJSON()],
  ] as const)('with %s', async ([, topology]) => {
    const [container, given] = onNumbers(topology);
    await exported.expectLogitsOfPredict(quantized(container), given);
    const { types, remaining } = await exported.python.describe(exported.export(quantized(container)));
    const weights = Object.keys(types).filter((name) => /(kernel|kernel_[ab]|embeddings)$/.test(name));
    expect(new Set(weights.map((name) => types[name]))).toEqual(new Set(['UINT4']));
    expect(remaining.filter((name) => /^(Bit|Mod|Range|Reduce|Neg)/.test(name))).toEqual([]);
  });

  // The worst case is 17 values that are equally frequent: levels at the quantiles, and a density of 16 / 17.
  const { topology: lenet } = topologyOf('lenet-300-100');
  const wide = [1024, 1024, 1024, 10].map((units) => layer('Dense', { units }));
  test.for([
    ['an MLP of 2.9 M parameters', chain([784], ...wide), [0.1]],
    ['LeNet-300-100', lenet, [1, 0.99, 0.94, 0.5, 0.1]],
    ['a hashed LeNet-300-100', restructured(lenet, 'hashed'), [1]],
    ['mlp-100', topologyOf('mlp-100').topology, [1, 0.94]],
    ['LeNet-5', topologyOf('lenet-5').topology, [1, 0.94]],
    ['ResNet-20', topologyOf('resnet-20').topology, [1, 0.94, 0.1]],
  ] as const)('so that 16 levels take at most a sixth for %s', ([, topology, densities]) => {
    const container = randomModel(topology);
    const sixth = encodeOnnx(container).bytes.length / 6;
    for (const density of densities) {
      const { bytes } = encodeOnnx(quantized(container, { density, quantizer: densityKMeans }));
      expect(bytes.length, `at density ${density}`).toBeLessThanOrEqual(sixth);
    }
  });
});

describe('a trained model keeps its accuracy within 0.1 points', () => {
  const data = { train: 1100, test: 1000 };
  const dataset = digitsDataset({ seed: 1, ...data });
  const names = [...quantizers.keys()];
  // The last two layers are large enough for the chosen quantizer. Smaller tensors always get k-means.
  const model = network([28, 28, 1], ({ AveragePooling2D, Conv2D, Flatten, Dense }, x) => {
    const first = Conv2D(AveragePooling2D(x), { filters: 10, kernelSize: 5, strides: 2, activation: 'relu' });
    return Dense(Flatten(Conv2D(first, { filters: 48, kernelSize: 3, activation: 'relu' })), { units: 10 });
  });
  let replicas: Container[];
  let samples: Samples;
  beforeAll(async () => {
    const { peers } = await runs.run({
      model,
      peers: names.length,
      data: { kind: 'digits', ...data },
      compression: {
        enabled: true,
        density: names.map((name) => (name === sixteenBitQuantizer.name ? 1 : 0.7)),
        levels: 16,
        quantizer: names,
      },
      evaluation: { samples: 32 },
      limits: { samples: 5500 },
    });
    replicas = await Promise.all(peers.map(({ file }) => openContainer(file!)));
    samples = exported.pixels(pixelsOf(dataset.test), [28, 28, 1]);
  });

  async function expectAccuracyOfPredict(container: Container): Promise<void> {
    const correctIn = (logits: readonly unknown[]) =>
      dataset.test.labels!.filter((label, at) => {
        const row = Float32Array.from(logits.slice(10 * at, 10 * (at + 1)) as number[]);
        return topClass(row).place === label;
      }).length;
    const expected = correctIn(
      (await exported.predict(container, samples.source)).flatMap(({ outputs }) => [...outputs]),
    );
    expect(expected).toBeGreaterThan(data.test / 3);
    for (const { logits } of await exported.run(container, samples.feeds)) {
      expect(Math.abs(correctIn(logits!.data) - expected)).toBeLessThanOrEqual(0.001 * data.test);
    }
  }

  test.for([...names.entries()])('for peer %i, with the quantizer %s', async ([peer, name]) => {
    expect(encodeOnnx(replicas[peer]!).dequantizes).toBe(['uniform', 'learned-steps'].includes(name));
    await expectAccuracyOfPredict(replicas[peer]!);
  });

  test('after shrink', async () => {
    const few = digitsDataset({ seed: 1, train: 1, test: 600 });
    const precise = replicas[names.indexOf(sixteenBitQuantizer.name)]!;
    const { container } = await shrinkContainer(precise, { loss: 0.02 }, { dataset: few, openCompute: onWasm });
    expect(container.tensors.some((tensor) => 'codebook' in tensor)).toBe(true);
    await expectAccuracyOfPredict(container);
  });
});

describe("the manual's Python code prints what predict does", () => {
  const [forImages, forTables, forText] = codeOfGuide('python');
  const printedBy = (script: string | undefined) => exported.python.script(exported.write('py', script!));
  const save = (name: string, content: string | Uint8Array) => {
    writeFileSync(join(exported.folder, name), content);
    return join(exported.folder, name);
  };

  test.for([1, 3])('for an image with %i channels, after murmur export', async (channels) => {
    const container = imageClassifier(channels);
    save('model.mur', encodeContainer(container));
    const ended = await murmur(['export', 'model.mur', '--to', 'onnx', '--out', 'model.onnx'], exported.folder);
    expect(ended).toMatchObject({ status: 0, stdout: 'exported random to model.onnx\n' });
    const [row] = await exported.predict(container, [save('digit.png', colorPng(2))]);
    expectAnswer(await printedBy(forImages), row!);
  });

  test('for a table that a model was trained on', async () => {
    const { path } = runs.table('houses.csv', 200, (random) => {
      const [area, town] = [40 + random.below(100), random.below(4)];
      return { area: town === 1 ? '' : area, town: ['Bath', 'York', 'Ely', ''][town]!, price: area / 20 + town };
    });
    const container = await openContainer((await runs.run({ peers: 1, data: { kind: 'table', path } })).file);
    save('houses.onnx', encodeOnnx(container).bytes);
    save('houses.csv', readFileSync(path));
    const rows = await exported.predict(container, path);
    expectClose((await printedBy(forTables)).split(' '), rows.flatMap(valuesOf));
  });

  test('for a text', async () => {
    const container = languageModel(
      transformer({ vocabulary: 90, context: 8, width: 8, heads: 2, blocks: 1 }).toJSON(),
    );
    save('text.onnx', encodeOnnx(container).bytes);
    const [row] = await exported.predict(container, save('prompt.txt', 'To be'));
    expect(await printedBy(forText)).toBe(`'${(row!.prediction as { next: string }).next}'\n`);
  });
});
