/** @module-tag slow */
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { seededRandom } from '../../src/support/random.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { encodeContainer } from '../../trainer/formats/mur/encode-container.ts';
import type { Usage } from '../../trainer/formats/mur/usage.ts';
import { initialParameters } from '../../trainer/models/initial-parameters.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';
import { transformer } from '../../trainer/models/transformer.ts';
import { topologyOf } from '../../trainer/models/zoo.ts';
import { writeImages } from '../support/image-folder.ts';
import { trainedContainer } from '../support/trained-container.ts';
import { murmurInProcess } from './in-process.ts';
import { murmur } from './murmur.ts';

let folder: string;
const write = (name: string, content: string | Uint8Array) => writeFile(join(folder, name), content);

/** Creates a model with the given weights. */
function fileOf(given: unknown, usage: Usage, values?: readonly number[]): Uint8Array {
  const { topology, layout } = modelSpecOf(given);
  const all = values ? Float32Array.from(values) : initialParameters(layout, seededRandom(1));
  const tensors = layout.tensors.map(({ offset, size }) => all.slice(offset, offset + size));
  return encodeContainer({ model: { name: 'made', topology }, fingerprint: '0123456789abcdef', tensors, usage });
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-predict-'));
  const digits = digitsDataset({ seed: 1, train: 1500, test: 60 });
  await write('digits.mur', encodeContainer(await trainedContainer(topologyOf('mlp-100').topology, digits, 150)));
  await writeImages(join(folder, 'png'), digitsDataset({ seed: 1, train: 1, test: 60 }));

  const column = (name: string) => ({ kind: 'number' as const, name, mean: 10, deviation: 2, missing: false });
  const layers = [{ class_name: 'Dense', config: { units: 1, batch_input_shape: [null, 2] } }];
  const price: Usage = {
    task: 'regression',
    preparation: {
      input: { kind: 'table', columns: [column('rooms'), column('age')], target: 'price' },
      outputs: ['price'],
      scale: [{ mean: 500, deviation: 100 }],
    },
  };
  await write('price.mur', fileOf({ class_name: 'Sequential', config: { layers } }, price, [1, -1, 0.5]));

  const characters = '\n abcdefghij';
  const shape = { vocabulary: characters.length, context: 8, width: 8, heads: 2, blocks: 1 };
  const input = { kind: 'text', tokens: { kind: 'characters', characters } } as const;
  await write(
    'text.mur',
    fileOf(transformer(shape).toJSON(), { task: 'next-token', preparation: { input, outputs: null } }),
  );
});
afterAll(() => rm(folder, { recursive: true }));

test('classifies each image in a folder, and scores against the folder names', async () => {
  const { status, stdout, stderr } = await murmur(['predict', 'digits.mur', 'png/test'], folder);
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  const lines = stdout.trimEnd().split('\n');
  expect(lines).toHaveLength(62);
  for (const line of lines.slice(0, 60))
    expect(line).toMatch(/^\d\/\d{5}\.png {2}\d {2}\d+\.\d\d %( {2}expected \d)?$/);
  expect(lines[61]).toMatch(/^accuracy [5-9]\d\.\d\d % on 60 samples$/);
  const json = JSON.parse((await murmurInProcess(['predict', 'digits.mur', 'png/test', '--json'], folder)).stdout);
  expect(json).toMatchObject({ scored: 60, notes: [] });
  const right = json.predictions.filter((each: { class: string; right: string }) => each.class === each.right);
  expect(json.accuracy).toBeCloseTo(right.length / 60);
  const [name] = await readdir(join(folder, 'png/test/7'));
  const one = JSON.parse(
    (await murmurInProcess(['predict', 'digits.mur', `png/test/7/${name}`, '--json'], folder)).stdout,
  );
  expect(one.predictions).toEqual([
    { name: `png/test/7/${name}`, class: expect.any(String), certainty: expect.any(Number) },
  ]);
});

test('predicts numbers for new rows in their original units', async () => {
  await write('new.csv', 'age;rooms;price\n8;12;800\n10;10;500\n');
  const { stdout, stderr, status } = await murmurInProcess(['predict', 'price.mur', 'new.csv'], folder);
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  expect(stdout).toBe(
    '1  price 750  expected 800\n2  price 550  expected 500\n\nloss 0.250, error 50.0 on 2 samples\n',
  );
});

test('predicts the next token of a text, and scores the text', async () => {
  await write('new.txt', 'a bad cab, decided\n');
  const { stdout, stderr, status } = await murmurInProcess(['predict', 'text.mur', 'new.txt'], folder);
  expect({ status, stderr }).toEqual({
    status: 0,
    stderr: 'murmur: skipped characters that are not in the model\'s vocabulary: ","\n',
  });
  expect(stdout).toMatch(
    /^new.txt {2}next ".+" {2}[\d.]+ % {2}loss 2\.\d\d\n\naccuracy [\d.]+ %, loss 2\.\d\d on 17 tokens\n$/,
  );
});

test('rejects data of another kind with one line that names the expected kind', async () => {
  const { status, stderr } = await murmurInProcess(['predict', 'price.mur', 'png'], folder);
  expect(stderr).toBe(
    'murmur: png: content: this model cannot read a folder; pass a table (CSV, TSV, JSON Lines, Excel or Parquet) with the columns rooms, age\n',
  );
  expect(status).toBe(2);
});
