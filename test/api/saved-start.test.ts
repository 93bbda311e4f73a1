/** @module-tag slow */

import { join } from 'node:path';
import type { layers } from '@tensorflow/tfjs-layers';
import { beforeAll, describe, expect, test } from 'vitest';
import { loadModel } from '../../api/index.ts';
import type { Random } from '../../src/support/random.ts';
import { transformer } from '../../trainer/models/transformer.ts';
import type { DataShapes } from '../../trainer/models/zoo.ts';
import { murmur } from '../bin/murmur.ts';
import { answersOf, api, largestDifference, STILL } from './scenario-runs.ts';
import { WarmRuns } from './warm-runs.ts';

const runs = new WarmRuns();

async function expectSameAnswers(first: string, second: string, path: string): Promise<void> {
  expect(largestDifference(await answersOf(first, path), await answersOf(second, path))).toBeLessThan(1e-3);
}

describe('a model of a table', () => {
  const fruit = (random: Random, kinds = ['pear', 'apple', 'lime']) => {
    const label = kinds[random.below(kinds.length)]!;
    return { weight: 40 * label.length + 9 * random.normal(), ripe: random.normal(), color: `${label}-colored`, label };
  };
  const data = runs.table('fruit.csv', 600, fruit);
  const others = runs.table('others.csv', 200, (random) => {
    const row = fruit(random, ['pear', 'lime']);
    return { ...row, label: row.label.replace('lime', 'melon') };
  });
  // The columns are in another order, and the other classes and categories are missing.
  const limes = runs.table('limes.csv', 100, (random) => {
    const { label, color, ripe, weight } = fruit(random, ['lime']);
    return { label, color, added: random.normal(), ripe, weight };
  });
  let start: string;
  beforeAll(async () => {
    start = (await runs.run({ peers: 1, data })).file;
  });

  test('keeps its scaling, columns, categories and classes', async () => {
    await expectSameAnswers(start, (await runs.run({ ...STILL, start, data: limes })).file, data.path);
  });

  test.each(['tfjs', 'safetensors'])('keeps them through an export to %s', async (format) => {
    const out = join(runs.folder, `exported.${format}`);
    await murmur(['export', start, '--to', format, '--out', out]);
    const { file } = await runs.run({ ...STILL, model: 'linear-mlp-64', start: out, data: limes });
    await expectSameAnswers(start, file, data.path);
  });

  test('refuses an unknown class, a missing column and another kind of data by name', async () => {
    await expect(runs.run({ start, data: others })).rejects.toThrow(/class melon.*apple, lime, pear.*newHead=true/);
    const lacking = runs.table('lacking.csv', 50, (random) => ({
      weight: random.normal(),
      color: 'red',
      label: 'pear',
    }));
    await expect(runs.run({ start, data: lacking })).rejects.toThrow(/the column ripe is missing/);
    await expect(runs.run({ start })).rejects.toThrow(/trained on a table, but data.kind is digits/);
  });

  test('learns other classes with a new head', async () => {
    const run = await runs.run({ start, newHead: true, data: others, limits: { epochs: 10 } });
    expect((await loadModel(run.file)).outputs).toEqual(['melon', 'pear']);
    expect(run.finalAccuracy!.min).toBeGreaterThan(0.9);
  });
});

test('a model of images keeps its size, channels and class order', async () => {
  const folder = (name: string, side: number, classes: readonly string[]) => {
    for (const [index, label] of [...classes, ...classes].flatMap((each) => Array(10).fill(each)).entries()) {
      const gray = 60 * label.length + index;
      runs.image(`${name}/${label}/${index}.png`, side, (channel) => (channel === 0 && label === 'ox' ? 255 : gray));
    }
    return { kind: 'images', path: join(runs.folder, name) } as const;
  };
  const data = folder('animals', 8, ['a', 'bee', 'ox']);
  const { file: start } = await runs.run({ peers: 1, model: 'mlp-64', data });
  const { file } = await runs.run({ ...STILL, start, data: folder('bees', 12, ['bee']) });
  await expectSameAnswers(start, file, data.path);
  await expect(runs.run({ start, data: folder('pets', 8, ['a', 'cat']) })).rejects.toThrow(/class cat.*newHead/);
});

test('a character model keeps its vocabulary, or appends to it', async () => {
  const text = (name: string, line: string) => ({ kind: 'text', path: runs.write(name, line.repeat(100)) }) as const;
  const data = text('first.txt', 'a quick brown fox\n');
  const model = ({ sampleShape: [context], outputShape }: DataShapes) =>
    transformer({ vocabulary: outputShape.at(-1)!, context: context!, width: 16, heads: 2, blocks: 1 });
  const training = { optimizer: 'adam', learningRate: 0.02, batchSize: 8 };
  const { file: start } = await runs.run({ peers: 1, model, data: { ...data, context: 8 }, training });
  const { file } = await runs.run({ ...STILL, start, data: text('fewer.txt', 'fox brown\n') });
  await expectSameAnswers(start, file, data.path);

  const more = text('more.txt', 'a zebra\n');
  await expect(runs.run({ start, data: more })).rejects.toThrow(/vocabulary: "e", "z".*newHead=true/);
  const grown = await runs.run({ ...STILL, start, newHead: true, data: more });
  const [[before], [after]] = [await answersOf(start, data.path), await answersOf(grown.file, data.path)];
  // The new tokens take a little of the probability.
  expect(after! - before!).toBeGreaterThan(0);
  expect(after! - before!).toBeLessThan(0.15);
});

test('frozen layers of a TensorFlow.js model start from their own weights and statistics', async () => {
  const { tf } = api;
  const data = runs.clusters('rows.csv', 300);
  const filled = (value: number) => tf.initializers.constant({ value });
  const seeded = (seed: number) => ({ kernelInitializer: tf.initializers.glorotNormal({ seed }) });
  const statistics = { movingMeanInitializer: filled(0.5), movingVarianceInitializer: filled(9), epsilon: 1e-9 };
  const train = async (...stack: layers.Layer[]) =>
    (await runs.run({ ...STILL, data, start: 'weights', model: tf.sequential({ layers: stack }) })).file;
  const frozen = await train(
    tf.layers.dense({
      inputShape: [8],
      units: 8,
      trainable: false,
      kernelInitializer: tf.initializers.identity({ gain: 3 }),
    }),
    tf.layers.batchNormalization({ ...statistics, trainable: false }),
    tf.layers.dense({ units: 8, ...seeded(2) }),
  );
  const equivalent = await train(
    tf.layers.dense({ inputShape: [8], units: 8, kernelInitializer: 'identity', biasInitializer: filled(-0.5 / 3) }),
    tf.layers.dense({ units: 8, ...seeded(2) }),
  );
  await expectSameAnswers(frozen, equivalent, data.path);
});
