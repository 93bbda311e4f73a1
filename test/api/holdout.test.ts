/** @module-tag slow */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { loadModel } from '../../api/index.ts';
import { seededRandom } from '../../src/support/random.ts';
import { api, STILL } from './scenario-runs.ts';
import { WarmRuns } from './warm-runs.ts';

const runs = new WarmRuns();

function images(name: string): string {
  const random = seededRandom(name);
  for (let index = 0; index < 60; index++)
    runs.image(`${name}/${'ab'[index % 2]}/${index}.png`, 4, () => random.below(256));
  return join(runs.folder, name);
}

function text(name: string): string {
  const random = seededRandom(name);
  return runs.write(name, Array.from({ length: 1601 }, () => 'abc '[random.below(4)]).join(''));
}

const linear: Parameters<typeof runs.run>[0]['model'] = ({ sampleShape, outputShape }) =>
  api.network(sampleShape, ({ Dense, Embedding, Flatten }, x) => {
    const units = outputShape.at(-1)!;
    if (outputShape.length > 1) return Dense(Embedding(x, { inputDim: units, outputDim: 4 }), { units });
    return Dense(sampleShape.length > 1 ? Flatten(x) : x, { units });
  });

const kinds = {
  table: { data: runs.clusters('rows.csv', 200), other: runs.clusters('other.csv', 200).path, samples: 200 },
  images: { data: { kind: 'images', path: images('photos') }, other: images('new-photos'), samples: 60 },
  text: { data: { kind: 'text', path: text('a.txt'), context: 8 }, other: text('b.txt'), samples: 200 },
} as const;

test.each(Object.entries(kinds))(
  'no score of %s comes from training samples, or from a part of the data',
  async (kind, given) => {
    const { data, other, samples } = given;
    const common = { peers: 1, model: linear!, data };
    const first = await runs.run({ ...common, seed: 7 });
    const next = await runs.run({ ...common, ...STILL, seed: 2, start: first.file });
    expect([next.peers[0]!.loss, next.warnings]).toEqual([expect.closeTo(first.peers[0]!.loss!, 4), []]);

    const model = await loadModel(next.file);
    const unseen = await model.evaluate(other);
    expect([unseen.samples, unseen.warnings?.filter((each) => each.includes('trained on')) ?? []]).toEqual([
      samples,
      [],
    ]);
    const seen = await model.evaluate(data.path);
    expect(seen.warnings).toContainEqual(expect.stringContaining('the model was trained on'));
    if (kind !== 'table') expect(seen.loss).toBeCloseTo(first.peers[0]!.loss!, 4);
  },
);

test('a model that has not held out samples of this data says that its scores may be too high', async () => {
  const { path } = runs.clusters('split/train.csv', 200);
  runs.clusters('split/test.csv', 50);
  const common = { peers: 1, model: linear! };
  const { file } = await runs.run({ ...common, data: { kind: 'table', path: join(runs.folder, 'split') } });
  const data = { kind: 'table', path: runs.write('alone/rows.csv', readFileSync(path)) } as const;
  const { warningMessages } = await runs.run({ ...common, ...STILL, start: file, data });
  expect(warningMessages).toMatchObject([
    { message: expect.stringContaining('does not record which samples it held out') },
  ]);
});

test('a run on reordered rows warns that it cannot keep the held-out ones', async () => {
  const data = runs.clusters('ordered.csv', 200);
  const [header, ...rows] = readFileSync(data.path, 'utf8').split('\n');
  const path = runs.write('reversed.csv', [header, ...rows.reverse()].join('\n'));
  const { file } = await runs.run({ peers: 1, model: linear!, data });
  const { warningMessages } = await runs.run({ ...STILL, model: linear!, start: file, data: { ...data, path } });
  expect(warningMessages).toMatchObject([{ message: expect.stringContaining('other samples are held out') }]);
});

test('a released file still identifies its training rows', async () => {
  const released = (name: string) => fileURLToPath(new URL(`../released/mur-holdout/${name}`, import.meta.url));
  const { warnings } = await (await loadModel(released('0.mur'))).evaluate(released('rows.csv'));
  expect(warnings).toEqual([expect.stringContaining('the model was trained on most of these rows')]);
});
