import { symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { lossMessages } from '../../../../trainer/data/data-loss.ts';
import { failureOf } from '../../../support/failures.ts';
import { folderWith, gray, openImages, samplesOf } from './image-files.ts';

const GIF = 'GIF89a';
const CUT_OFF = gray(100).subarray(0, 50);
/** Starts and ends like a PNG file, so only decoding shows the damage. */
const DAMAGED = Uint8Array.from(gray(100)).fill(255, 41, 50);

const many = (count: number, name: (at: number) => string, content: string | Uint8Array = gray(100)) =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [name(at), content]));
const pets = { ...many(60, (at) => `cat/${at}.png`), ...many(60, (at) => `dog/${at}.png`) };
const refusalOf = async (folder: string, fields?: object) =>
  (await failureOf(openImages(folder, fields), 'DATA_MISSING')).message;

describe.each([
  ['in an unsupported format', 'gif', GIF],
  ['that cannot be decoded', 'png', CUT_OFF],
  ['that cannot be decoded', 'PNG', DAMAGED],
])('images %s, named .%s,', (reason, extension, content) => {
  test('are recorded if they are at most 1 %', async () => {
    const folder = await folderWith({ ...pets, [`dog/x.${extension}`]: content });
    const files = [expect.stringContaining(join(folder, `dog/x.${extension}`))];
    expect((await openImages(folder)).losses).toMatchObject([{ count: 1, total: 121, reason, files }]);
  });

  test('are refused if they are more, even with a limit', async () => {
    const folder = await folderWith({ ...pets, ...many(2, (at) => `dog/x${at}.${extension}`, content) });
    for (const fields of [{}, { train: 4, test: 2 }])
      expect(await refusalOf(folder, fields)).toContain(`2 of 122 images ${reason} (${join(folder, 'dog/x0')}`);
  });

  test('are refused if they are a whole class', async () => {
    const folder = await folderWith({ ...pets, [`fox/x.${extension}`]: content });
    expect(await refusalOf(folder)).toContain('would lose the class fox');
  });
});

test('images outside the class folders, behind a link or missing from the metadata are refused', async () => {
  const loose = await folderWith({ ...pets, ...many(5, (at) => `${at}.png`) });
  expect(await refusalOf(loose)).toContain('5 of 125 images outside the class folders');
  const linked = await folderWith(pets);
  await symlink(await folderWith(many(5, (at) => `${at}.png`)), join(linked, 'dog/more'));
  expect(await refusalOf(linked)).toContain('5 of 125 images behind a link');
  const rows = Array.from({ length: 60 }, (_, at) => `cat/${at}.png,${at % 2}\n`);
  const listed = await folderWith({ ...pets, 'metadata.csv': `file_name,label\n${rows.join('')}` });
  expect(await refusalOf(listed)).toContain('60 of 120 images that the metadata file does not list');
});

test('originals next to their converted copies, thumbnails and an illustration are no loss', async () => {
  const others = { ...many(9, (at) => `cat/${at}.gif`, GIF), ...many(9, (at) => `dog/thumbs/${at}.png`) };
  expect((await openImages(await folderWith({ ...pets, ...others, 'teaser.png': gray(100) }))).losses).toEqual([]);
});

describe('a broken image', () => {
  const numbered = Object.fromEntries(
    Array.from({ length: 120 }, (_, at) => [`train/${at % 2}/${100 + at}.png`, gray(100 + at)]),
  );
  const files = { ...numbered, 'test/0/1.png': gray(100) };

  test('is replaced by the next of its class', async () => {
    const dataset = await openImages(await folderWith({ ...files, 'train/1/103.png': CUT_OFF }));
    expect(samplesOf(dataset).slice(2, 6).flat()).toEqual(['0', 102, '1', 105, '0', 104, '1', 105]);
  });

  test('that is found during training counts toward the same limit', async () => {
    const folder = await folderWith(files);
    const { train, lateLosses } = await openImages(folder);
    await writeFile(join(folder, 'train/1/203.png'), DAMAGED);
    train.read(103, new Float32Array(1), 0);
    expect(lossMessages({ lateLosses: lateLosses! })).toEqual([expect.stringMatching(/1 of 121 images .*203.png/)]);
    await writeFile(join(folder, 'train/1/211.png'), DAMAGED);
    expect(() => train.read(111, new Float32Array(1), 0)).toThrow('2 of 121 images that cannot be decoded');
  });
});

test('a limit keeps the proportions of the classes, and the identity of the held-out images', async () => {
  const sorted = Array.from({ length: 120 }, (_, at) => [`${'abc'[Math.floor(at / 40)]}/${at}.png`, gray(100 + at)]);
  const folder = await folderWith(Object.fromEntries(sorted));
  const [all, few] = [await openImages(folder), await openImages(folder, { train: 6, test: 9 })];
  expect([...few.train.labels!, ...few.test.labels!]).toEqual([0, 0, 1, 1, 2, 2, 0, 0, 0, 1, 1, 1, 2, 2, 2]);
  expect(samplesOf(all, 'test')).toEqual(expect.arrayContaining(samplesOf(few, 'test')));
  expect(few.preparation!.holdout!.digest).toBe(all.preparation!.holdout!.digest);
});
