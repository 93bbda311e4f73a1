import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { formatFingerprint, zeroFingerprint } from '../../../src/sum/fingerprint.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { encodeContainer } from '../../../trainer/formats/mur/encode-container.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { topologyOf } from '../../../trainer/models/zoo.ts';
import { resolveScenario, type ScenarioDefinition } from '../../../trainer/resolver/define-scenario.ts';
import { manifestOf, requireData } from '../../../trainer/resolver/manifest.ts';
import { resolveScenarioForData } from '../../../trainer/resolver/resolve-for-data.ts';

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-tabular-'));
  const random = seededRandom(1);
  const write = (name: string, header: string[], row: (index: number) => unknown[]) =>
    writeFile(join(folder, name), [header, ...Array.from({ length: 320 }, (_, index) => row(index))].join('\n'));
  await write('numbers.csv', ['x', 'target'], () => [random.normal(), 150 + 50 * random.normal()]);
  await write('classes.csv', ['x', 'target'], (index) => [random.normal(), index < 300 ? 'common' : 'rare']);
  const pixels = Array.from({ length: 64 }, (_, index) => `pixel${index}`);
  await write('images.csv', [...pixels, 'label'], (index) => [...pixels.map(() => random.below(256)), index % 2]);
  const writePlane = (name: string, target: (x: number, y: number) => unknown) =>
    write(name, ['x', 'y', 'target'], () => {
      const x = random.normal();
      const y = random.normal();
      return [x, y, target(x, y)];
    });
  await writePlane('circle.csv', (x, y) => (x * x + y * y < 1.4 ? 'inside' : 'outside'));
  await writePlane('wave.csv', (x) => Math.sin(6 * x));
  await writePlane('plane.csv', (x, y) => x - y + 0.01 * random.normal());
  await writePlane('bands.csv', (x, y) => ['low', 'middle', 'high'][Number(x + y > -0.6) + Number(x + y > 0.6)]);
});
afterAll(() => rm(folder, { recursive: true }));

const definitionOf = (path: string, more: Partial<ScenarioDefinition> = {}): ScenarioDefinition => ({
  name: 'table',
  data: { kind: 'table', path },
  target: { value: 0.5 },
  limits: { samples: 10_000 },
  ...more,
});
const resolved = (path: string, more?: Partial<ScenarioDefinition>) =>
  resolveScenarioForData(definitionOf(path, more), folder);

describe('the defaults for tables', () => {
  test('follow the number of rows, and not the limits', async () => {
    const scenario = await resolved('numbers.csv');
    expect(scenario).toMatchObject({
      model: 'linear-mlp-64',
      training: { learningRate: 2, momentum: 0.5, clipNorm: 0.1, weightDecay: 0.0094 },
      exchange: { strategy: 'adaptive' },
    });
    const { exchange } = await resolved('numbers.csv', { exchange: { strategy: 'partial' } });
    expect(exchange).toMatchObject({ partitions: 1, density: 0.25, staleness: 4 });
    expect((await resolved('numbers.csv', { limits: { samples: 1e7 } })).training).toEqual(scenario.training);
  });

  test.each(['circle.csv', 'wave.csv'])('use less weight decay for the nonlinear table %s', async (path) => {
    const { training } = await resolved(path);
    expect(training.weightDecay).toBeLessThan(0.001);
    expect(training.momentum).toBe(0.8);
  });

  test.each(['plane.csv', 'bands.csv'])('keep a high weight decay for the linear table %s', async (path) => {
    expect((await resolved(path)).training.weightDecay).toBeGreaterThan(0.004);
  });

  test('yield to the fields that a scenario sets', async () => {
    const more = {
      training: { batchSize: 8, weightDecay: 0 },
      exchange: { strategy: 'partial' as const, density: 0.1 },
    };
    expect(await resolved('numbers.csv', more)).toMatchObject(more);
  });

  test.each<[string, string, Partial<ScenarioDefinition>]>([
    ['a learning rate', 'numbers.csv', { training: { learningRate: 0.01 } }],
    ['an optimizer', 'numbers.csv', { training: { optimizer: 'adamw' } }],
    ['its own classifier', 'classes.csv', { model: 'mlp-64' }],
    ['images in a table', 'images.csv', {}],
  ])('do not apply to a scenario with %s', async (_name, path, more) => {
    expect(await resolved(path, more)).toEqual(resolveScenario(definitionOf(path, more)));
  });

  test('clip the gradients of any regression model', async () => {
    expect(await resolved('numbers.csv', { model: 'mlp-64' })).toMatchObject({
      model: 'mlp-64',
      training: { clipNorm: 0.1 },
    });
  });

  test.each(['mlp-64', 'linear-mlp-64'])('keep the model %s of the starting weights', async (name) => {
    const { topology, layout } = modelSpecOf(topologyOf(name, { sampleShape: [1], outputShape: [2] }).topology);
    const tensors = layout.tensors.map(({ size }) => new Float32Array(size));
    const fingerprint = formatFingerprint(zeroFingerprint);
    await writeFile(join(folder, 'start.mur'), encodeContainer({ model: { name, topology }, fingerprint, tensors }));
    expect((await resolved('classes.csv', { start: 'start.mur' })).model).toBe(name);
  });
});

describe('a target', () => {
  async function warnings(path: string, target: ScenarioDefinition['target']) {
    const { targetWarning } = await requireData(await manifestOf(await resolved(path, { target }), folder));
    return targetWarning === null ? [] : [targetWarning];
  }

  test.each<[string, ScenarioDefinition['target'], RegExp]>([
    ['numbers.csv', { value: 0.95 }, /\(loss 0\.950\).* the mean .* A lower loss is better/],
    ['numbers.csv', { metric: 'error', value: 45 }, /the mean already gives [34]\d\.\d /],
    ['classes.csv', { value: 0.95 }, /the most frequent class already gives 93\.75 %/],
    ['classes.csv', { metric: 'loss', value: 0.25 }, /the overall frequencies already gives 0\.234 /],
  ])('that a constant nearly meets gets a warning: %s, %o', async (path, target, message) => {
    expect(await warnings(path, target)).toEqual([expect.stringMatching(message)]);
  });

  test.each<[string, number]>([
    ['numbers.csv', 0.5],
    ['numbers.csv', 0],
    ['classes.csv', 0.98],
    ['classes.csv', 1],
  ])('that takes learning gets none: %s, %d', async (path, value) => {
    expect(await warnings(path, { value })).toEqual([]);
  });
});
