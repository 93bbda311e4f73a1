/** @module-tag slow */
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { loadModel } from '../../api/index.ts';
import { seededRandom } from '../../src/support/random.ts';
import type { ScenarioDefinition } from '../../trainer/resolver/define-scenario.ts';
import type { Summary } from '../../trainer/results/trainer-summary.ts';
import { answersOf, api, compressionOf, largestDifference, STILL } from './scenario-runs.ts';
import { WarmRuns } from './warm-runs.ts';

const runs = new WarmRuns();
const RUNS = Number(process.env['PROPERTY_RUNS'] ?? 5);

function images(name: string, count: number, classes: number) {
  const random = seededRandom(name);
  for (let index = 0; index < count; index++) {
    const label = index % classes;
    const file = `${name}/${['red', 'green', 'blue'][label]}/${index}.png`;
    runs.image(file, 4, (channel) => (channel === label ? 150 : 0) + random.below(100));
  }
}

const houses = (name: string, smallest: number) =>
  runs.table(name, 300, (random) => {
    const [area, age] = [smallest + 100 * random.uniform(), 60 * random.uniform()];
    return { ...(smallest > 50 ? { age, area } : { area, age }), price: 2 * area - age + random.uniform() };
  });

runs.clusters('classes/train.csv', 400);
houses('houses/train.csv', 30);
images('colors/train', 60, 3);
images('colors/test', 30, 3);
images('fewer', 20, 2);
runs.write('text/train.txt', 'the quick brown fox\n'.repeat(60));

/** Each kind has a folder with a test set, a path to score and to predict, other data to continue on, and an easy target. */
const kinds = {
  classes: {
    kind: 'table',
    test: runs.clusters('classes/test.csv', 100).path,
    next: runs.clusters('other.csv', 60, { classes: 4 }).path,
    easy: 0.4,
  },
  houses: { kind: 'table', test: houses('houses/test.csv', 30).path, next: houses('large.csv', 100).path, easy: 0.5 },
  colors: { kind: 'images', test: join(runs.folder, 'colors/test'), next: join(runs.folder, 'fewer'), easy: 0.8 },
  text: {
    kind: 'text',
    test: runs.write('text/val.txt', 'the quick brown fox\n'.repeat(10)),
    next: runs.write('next.txt', 'brown fox\n'.repeat(90)),
    easy: 2,
  },
} as const;

const drawn = fc.record({
  data: fc.constantFrom(...(Object.keys(kinds) as (keyof typeof kinds)[])),
  norm: fc.constantFrom(null, 'BatchNormalization' as const, 'LayerNormalization' as const),
  frozen: fc.constantFrom('none', 'first', 'norm'),
  strategy: fc.constantFrom('adaptive' as const, 'partial' as const),
  compression: fc.constantFrom<NonNullable<ScenarioDefinition['compression']>>(
    {},
    { enabled: true, density: 0.3, levels: 16 },
    { enabled: true, density: [1, 0.15], levels: [null, 16] },
    { enabled: true, density: 0.4, levels: 16, distillation: 20 },
    { goal: '10 kB' },
  ),
  ending: fc.constantFrom('limit', 'target', 'time', 'interrupt'),
});
type Drawn = typeof drawn extends fc.Arbitrary<infer T> ? T : never;

function modelOf({ norm, frozen }: Drawn): NonNullable<ScenarioDefinition['model']> {
  return ({ sampleShape, outputShape }) =>
    api.network(sampleShape, (layers, sample) => {
      const units = outputShape.at(-1)!;
      const input =
        outputShape.length > 1
          ? layers.Embedding(sample, { inputDim: units, outputDim: 8 })
          : sampleShape.length > 1
            ? layers.Flatten(sample)
            : sample;
      const first = layers.Dense(input, { units: 24, trainable: frozen !== 'first' });
      const normal = norm === null ? first : layers[norm](first, { trainable: frozen !== 'norm' });
      return layers.Dense(layers.Dense(layers.ReLU(normal), { units: 96, activation: 'relu' }), { units });
    });
}

async function train(drawing: Drawn): Promise<{ summary: Summary; warned: Set<number | undefined> }> {
  const { data, strategy, compression, ending } = drawing;
  const { kind, easy } = kinds[data];
  const stop = new AbortController();
  const warned = new Set<number | undefined>();
  const summary = await runs
    .run(
      {
        // Only real peers save their models when they are interrupted.
        ...(ending === 'interrupt' && { mode: 'real', processes: 1 }),
        model: modelOf(drawing),
        data: { kind, path: join(runs.folder, data), ...(kind === 'text' && { context: 8 }) },
        training: { optimizer: 'adam', learningRate: 0.01, batchSize: 8 },
        exchange: { strategy },
        compression,
        target: { value: ending === 'target' ? easy : null },
        evaluation: { everySamples: 640 },
        limits: {
          samples: ending === 'limit' ? 2000 : ending === 'target' ? 20_000 : 1e7,
          seconds: ending === 'time' ? 1 : 600,
        },
      },
      {
        signal: stop.signal,
        onEvent(event) {
          if (event.type === 'warning' && event.code === 'COMPRESSION_UNFINISHED') warned.add(event.index);
          if (event.type === 'evaluation' && ending === 'interrupt') stop.abort();
        },
      },
    )
    .catch((error) => (error instanceof api.AbortError ? (error.summary as Summary) : Promise.reject(error)));
  return { summary, warned };
}

test('every saved file scores as reported, has its compression or a warning, and continues as it was', async () => {
  const property = fc.property(drawn, async (drawing) => {
    const { kind, test: scored, next } = kinds[drawing.data];
    const { density = 1, levels = null, goal } = drawing.compression;
    const { summary, warned } = await train(drawing);
    if (drawing.ending === 'limit' || drawing.ending === 'target') expect([...warned]).toEqual([]);
    if (drawing.ending === 'target') expect(summary.converged).toBe(true);

    for (const [index, { file, loss }] of summary.peers.entries()) {
      const path = kind === 'table' ? scored : join(runs.folder, drawing.data);
      const model = await loadModel(file);
      expect((await model.evaluate(path)).loss).toBeCloseTo(loss!, 3);
      if (warned.has(index)) continue;
      const own = <T>(value: unknown) => [value].flat().at(index % [value].flat().length) as T;
      const saved = await compressionOf(file!);
      if (goal !== undefined) expect(saved.bytes).toBeLessThanOrEqual(10_000);
      expect(saved.density).toBeLessThanOrEqual(1.021 * own<number>(density));
      expect(saved.levels).toBeLessThanOrEqual(own<number | null>(levels) ?? Number.POSITIVE_INFINITY);
    }

    const start = summary.peers[1]!.file!;
    const { file } = await runs.run({ ...STILL, model: modelOf(drawing), start, data: { kind, path: next } });
    expect(largestDifference(await answersOf(start, scored), await answersOf(file, scored))).toBeLessThan(0.01);
  });
  // These have the data, the norm and the endings that the first draws lack.
  const compression = { enabled: true, density: 0.3, levels: 16 };
  const distilled = { ...compression, distillation: 20 };
  const common = { strategy: 'partial', frozen: 'none', norm: null } as const;
  const examples: [Drawn][] = [
    [{ ...common, data: 'classes', compression: distilled, ending: 'target' }],
    [{ ...common, data: 'houses', norm: 'LayerNormalization', frozen: 'first', compression, ending: 'limit' }],
  ];
  await fc.assert(property, { numRuns: RUNS, endOnFailure: true, examples });
});
