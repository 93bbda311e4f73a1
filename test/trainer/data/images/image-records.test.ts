import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { parquetWriteBuffer } from 'hyparquet-writer';
import { describe, expect, test } from 'vitest';
import { nodeDisk } from '../../../../src/system/disk.ts';
import { kindsAt } from '../../../../trainer/data/load.ts';
import { failureOf } from '../../../support/failures.ts';
import { folderWith, gray, openImages, samplesOf } from './image-files.ts';

const features = {
  img: { _type: 'Image' },
  fine_label: { _type: 'ClassLabel', names: ['zebra', 'ant', 'moth'] },
  coarse_label: { _type: 'ClassLabel', names: ['mammal', 'insect'] },
};

/** A shard as Hugging Face writes it, from each row's gray level and fine label. */
function shard(...rows: [level: number, label: number][]): Uint8Array {
  const buffer = parquetWriteBuffer({
    columnData: [
      { name: 'img', data: rows.map(([level]) => ({ bytes: new Uint8Array(gray(level)), path: null })) },
      { name: 'fine_label', data: rows.map(([, label]) => BigInt(label)) },
      { name: 'coarse_label', data: rows.map(([, label]) => BigInt(Math.min(label, 1))) },
    ],
    schema: [
      { name: 'root', num_children: 3 },
      { name: 'img', repetition_type: 'OPTIONAL', num_children: 2 },
      { name: 'bytes', type: 'BYTE_ARRAY', repetition_type: 'OPTIONAL' },
      { name: 'path', type: 'BYTE_ARRAY', converted_type: 'UTF8', repetition_type: 'OPTIONAL' },
      { name: 'fine_label', type: 'INT64', repetition_type: 'OPTIONAL' },
      { name: 'coarse_label', type: 'INT64', repetition_type: 'OPTIONAL' },
    ],
    rowGroupSize: 2,
    kvMetadata: [{ key: 'huggingface', value: JSON.stringify({ info: { features } }) }],
  });
  return new Uint8Array(buffer);
}

const jsonLines = (...records: object[]) => records.map((record) => JSON.stringify(record)).join('\n');

describe('Parquet', () => {
  const repository = () =>
    folderWith({
      'README.md': '# Animals',
      'assets/teaser.png': gray(1),
      'data/train-00000-of-00002.parquet': shard([100, 2], [110, 0], [120, 1]),
      'data/train-00001-of-00002.parquet': shard([130, 0]),
      'data/validation-00000-of-00001.parquet': shard([140, 1]),
      'data/test-00000-of-00001.parquet': shard([150, -1]),
    });

  test('shards are joined, classes keep their names and numbers, and an unlabeled test split yields to validation', async () => {
    const folder = await repository();
    const dataset = await openImages(folder);
    expect((await kindsAt(folder, nodeDisk, 'path'))[0]).toBe('images');
    expect(dataset.preparation!.outputs).toEqual(['zebra', 'ant', 'moth']);
    expect(samplesOf(dataset)).toEqual([
      ['moth', 100],
      ['zebra', 110],
      ['ant', 120],
      ['zebra', 130],
    ]);
    expect(samplesOf(dataset, 'test')).toEqual([['ant', 140]]);
    expect(dataset.notes).toEqual([
      'the labels are in the column fine_label; set data.target to use another: coarse_label',
      expect.stringMatching(/splits without labels \(.*test-00000-of-00001.parquet\)/),
    ]);
  });

  test('data.target chooses the label column', async () => {
    const folder = await repository();
    const dataset = await openImages(folder, { target: 'coarse_label' });
    expect(samplesOf(dataset).slice(0, 2)).toEqual([
      ['insect', 100],
      ['mammal', 110],
    ]);
    const { message } = await failureOf(openImages(folder, { target: 'label' }), 'CONFIG_INVALID');
    expect(message).toContain('fine_label, coarse_label');
  });

  test('a few samples of a file that is sorted by class cover all classes', async () => {
    const rows = Array.from({ length: 600 }, (_, at): [number, number] => [
      100 + Math.floor(at / 200),
      Math.floor(at / 200),
    ]);
    const folder = await folderWith({ 'train.parquet': shard(...rows), 'test.parquet': shard([100, 0]) });
    const dataset = await openImages(folder, { train: 3 });
    expect(samplesOf(dataset).sort()).toEqual([
      ['ant', 101],
      ['moth', 102],
      ['zebra', 100],
    ]);
  });

  test('rows without a label are recorded, and refused if they are many', async () => {
    const open = async (labeled: number) => {
      const rows = Array.from({ length: labeled }, (_, at): [number, number] => [100, at % 3]);
      return openImages(await folderWith({ 'train.parquet': shard([100, -1], ...rows) }));
    };
    const files = [expect.stringMatching(/train.parquet, row 1$/)];
    expect((await open(99)).losses).toMatchObject([{ count: 1, total: 100, reason: 'without a label', files }]);
    await expect(open(50)).rejects.toThrow(/1 of 51 images without a label \(.*train.parquet, row 1\)/);
  });

  test('a missing shard is refused', async () => {
    const folder = await folderWith({ 'train-00001-of-00003.parquet': shard([100, 0], [110, 1]) });
    await expect(openImages(folder)).rejects.toThrow(/lacks train-00000-of-00003.parquet.*train-00002-of-00003/);
  });

  test('a label beyond the class names is refused with its row', async () => {
    const folder = await folderWith({ 'all.parquet': shard([100, 0], [100, 2 ** 40]) });
    const { message } = await failureOf(openImages(join(folder, 'all.parquet')), 'CONFIG_INVALID');
    expect(message).toContain(`row 2 is ${2 ** 40}, but there are 3 class names`);
  });
});

test('gzipped JSON Lines hold images in base64, and integer labels are sorted by value', async () => {
  const record = (level: number, label: number) => ({
    image: { bytes: gray(level).toString('base64'), path: null },
    label,
  });
  const folder = await folderWith({
    'train.jsonl.gz': gzipSync(jsonLines(record(100, 10), record(110, 9), record(120, 10))),
    'test.jsonl.gz': gzipSync(jsonLines(record(130, 9))),
  });
  const dataset = await openImages(folder);
  expect(dataset.preparation!.outputs).toEqual(['9', '10']);
  expect(samplesOf(dataset)).toEqual([
    ['10', 100],
    ['9', 110],
    ['10', 120],
  ]);
});

describe('an ImageFolder with metadata', () => {
  const images = { 'train/1.png': gray(100), 'train/2.png': gray(110), 'test/3.png': gray(120) };
  const row = (file: string, label: string) => ({ file_name: file, label });

  test.each([
    [
      'metadata.jsonl in each split',
      {
        'train/metadata.jsonl': jsonLines(row('1.png', 'cat'), row('2.png', 'dog')),
        'test/metadata.jsonl': jsonLines(row('3.png', 'dog')),
      },
    ],
    [
      'metadata.csv in each split',
      {
        'train/metadata.csv': 'file_name,label\n1.png,cat\n2.png,dog\n',
        'test/metadata.csv': 'file_name,label\n3.png,dog\n',
      },
    ],
    [
      'one file for all splits',
      {
        'metadata.jsonl': jsonLines(row('test/3.png', 'dog'), row('train/1.png', 'cat'), row('train/2.png', 'dog')),
      },
    ],
  ])('takes its labels from %s', async (_, metadata) => {
    const dataset = await openImages(await folderWith({ ...images, ...metadata }));
    expect(samplesOf(dataset)).toEqual([
      ['cat', 100],
      ['dog', 110],
    ]);
    expect(samplesOf(dataset, 'test')).toEqual([['dog', 120]]);
  });

  test('that holds only captions takes its labels from class folders, or asks for a column', async () => {
    const captions = (file: string) => ({ 'train/metadata.jsonl': jsonLines({ file_name: file, text: 'A cat.' }) });
    const byClass = { 'train/cat/1.png': gray(100), 'train/dog/2.png': gray(110), 'test/dog/3.png': gray(120) };
    const dataset = await openImages(await folderWith({ ...byClass, ...captions('cat/1.png') }));
    expect(samplesOf(dataset)).toEqual([
      ['cat', 100],
      ['dog', 110],
    ]);
    const { failure } = await failureOf(
      openImages(await folderWith({ ...images, ...captions('1.png') })),
      'CONFIG_INVALID',
    );
    expect(failure).toMatchObject({ field: 'data.target' });
  });
});
