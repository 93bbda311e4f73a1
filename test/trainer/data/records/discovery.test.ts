import { gzipSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { kindsAt } from '../../../../trainer/data/load.ts';
import { locateText } from '../../../../trainer/data/text/text-files.ts';
import { type Files, jsonLines, openFiles, parquet, treeDisk } from './open-files.ts';

const card = {
  'README.md': `---\nlicense: mit\n---\n${'About this data set. '.repeat(200)}`,
  'dataset_infos.json': '{"default": {"description": ""}}',
  '.gitattributes': '*.parquet filter=lfs',
};
const rows = (from: number, to: number) =>
  Array.from({ length: to - from }, (_, at) => ({ x: Math.sin(from + at), label: (from + at) % 2 ? 'a' : 'b' }));
const csv = (from: number, to: number) =>
  `x,label\n${rows(from, to)
    .map(({ x, label }) => `${x},${label}\n`)
    .join('')}`;
const documents = (...texts: string[]) => jsonLines(texts.map((text, id) => ({ id, text })));

async function textOf(files: Files, field?: string): Promise<(string | undefined)[]> {
  const { train, heldOut } = await locateText(treeDisk(files), '/data', 'data.path', field);
  return [train, heldOut].map((split) => split?.map((file) => file.read(0, file.size)).join(''));
}

describe('a table that exists in several files', () => {
  const tsv = (from: number, to: number) => csv(from, to).replaceAll(',', '\t');
  const counts = async (files: Files, path: string) => {
    const { train, test } = await openFiles(files, { path });
    return [train.count, test.count];
  };

  test('the named file is read, with the test split of the same format', async () => {
    const files = {
      'train.csv': csv(0, 20),
      'test.csv': csv(20, 26),
      'train.tsv': tsv(0, 30),
      'test.tsv': tsv(30, 38),
    };
    expect(await counts(files, '/data/train.tsv')).toEqual([30, 8]);
    expect(await counts(files, '/data/train.csv')).toEqual([20, 6]);
    expect(await counts({ 'a.csv': csv(0, 20), 'a.csv.gz': gzipSync(csv(0, 50)) }, '/data/a.csv.gz')).toEqual([40, 10]);
  });

  test('the whole table is never combined with a test split that was taken from it', async () => {
    const files = { 'wine.csv': csv(0, 50), 'wine_train.csv': csv(0, 35), 'wine_test.csv': csv(35, 50) };
    expect(await counts(files, '/data')).toEqual([35, 15]);
    expect(await counts(files, '/data/wine_train.csv')).toEqual([35, 15]);
    expect(await counts(files, '/data/wine_test.csv')).toEqual([35, 15]);
    expect(await counts(files, '/data/wine.csv')).toEqual([40, 10]);
  });
});

test.each(['a\nb.csv', 'a\nb_train.csv'])('the table %j is found', async (name) => {
  for (const path of ['/data', `/data/${name}`]) {
    expect((await openFiles({ [name]: csv(0, 50) }, { path })).train.count).toBe(40);
  }
});

test('shards with a newline in their names are one table', async () => {
  const dataset = await openFiles({ 'a\nb-0-of-2.csv': csv(0, 20), 'a\nb-1-of-2.csv': csv(20, 50) });
  expect(dataset.train.count).toBe(40);
});

test.each(['x.bmp', 'x.png'])('the single image %s is not reported as an unsupported format', async (name) => {
  await expect(openFiles({ [name]: '' }, { path: `/data/${name}` })).rejects.toThrow(/single image.*murmur predict/);
});

describe('shards', () => {
  test.each([
    ['data/train-00000-of-00002.jsonl', 'data/train-00001-of-00002.jsonl', 'data/test-00000-of-00001.jsonl'],
    ['en/train-0-of-2-a1f3.json', 'en/train-1-of-2-09bc.json', 'en/validation-0-of-1-77de.json'],
    ['c4-train.00000-of-00002.json', 'c4-train.00001-of-00002.json', 'c4-validation.00000-of-00001.json'],
    ['default/train/0000.jsonl', 'default/train/0001.jsonl', 'default/test/0000.jsonl'],
    ['train/part-2.jsonl', 'train/part-10.jsonl', 'dev/part-0.jsonl'],
    ['train_1.ndjson', 'train_2.ndjson', 'test.ndjson'],
  ])('%s and %s are one table', async (first, second, held) => {
    const reordered = rows(10, 20).map(({ x, label }) => ({ label, x }));
    const sharded = await openFiles({
      ...card,
      [second]: jsonLines(reordered),
      [first]: jsonLines(rows(0, 10)),
      [held]: jsonLines(rows(20, 26)),
    });
    const whole = await openFiles({ 'train.csv': csv(0, 20), 'test.csv': csv(20, 26) });
    expect(sharded.digest).toEqual(whole.digest);
  });

  test('a test split without labels yields to the validation split', async () => {
    const dataset = await openFiles({
      'data/train-00000-of-00002.parquet': parquet('labeled'),
      'data/train-00001-of-00002.parquet': parquet('labeled'),
      'data/validation-00000-of-00001.parquet': parquet('labeled'),
      'data/test-00000-of-00001.parquet': parquet('unlabeled'),
    });
    expect([dataset.train.count, dataset.test.count]).toEqual([24, 12]);
    expect(dataset.preparation?.outputs).toEqual(['neg', 'pos']);
  });

  test.each([
    [['train-00000-of-00003', 'train-00001-of-00003'], 'only 2 of 3 shards, and lacks train-00002-of-00003.jsonl'],
    [['train-1-of-3', 'train-3-of-3'], 'lacks train-2-of-3.jsonl'],
    [['train-0-of-1', 'test-0-of-2'], 'lacks test-1-of-2.jsonl'],
    [['train/0000', 'train/0001', 'train/0003'], 'lacks 0002.jsonl'],
    [['part.0', 'part.1', 'part.5'], 'only 3 of 6 shards, and lacks part.2.jsonl'],
    [['part.1', 'part.2'], 'lacks part.0.jsonl'],
  ])('%j are refused, because one is missing', async (stems, problem) => {
    const files = Object.fromEntries(stems.map((stem) => [`${stem}.jsonl`, jsonLines(rows(0, 10))]));
    await expect(openFiles(files)).rejects.toThrow(problem);
    await expect(openFiles(files, { kind: 'table' })).rejects.toThrow(problem);
  });

  test("a gap in Spark's parts is refused only if a checksum shows that the part was written", async () => {
    const part = (number: number) => `part-0000${number}-7f3c1b2a-c000.csv`;
    const files = { [part(0)]: csv(0, 10), [part(2)]: csv(10, 20), [`.${part(0)}.crc`]: '', '._SUCCESS.crc': '' };
    expect((await openFiles(files)).train.count).toBe(16);
    await expect(openFiles({ ...files, [`.${part(1)}.crc`]: '' })).rejects.toThrow(`lacks ${part(1)}`);
  });

  test.each([
    ['_delta_log/00000000000000000000.json', 'is a Delta Lake table'],
    ['.hoodie/hoodie.properties', 'is a Hudi table'],
  ])('a table with %s is refused, because its files may hold removed rows', async (log, problem) => {
    const files = { 'part-00000-7f3c-c000.parquet': parquet('labeled'), [log]: '{"add": {}}' };
    await expect(openFiles(files)).rejects.toThrow(problem);
  });

  test('a missing shard of a text is refused', async () => {
    await expect(textOf({ 'train-0-of-2.jsonl': documents('a b') })).rejects.toThrow('lacks train-1-of-2.jsonl');
  });

  test('numbers far apart are not taken for gaps, and a shard that the user names is read alone', async () => {
    expect((await openFiles({ 'part-1.csv': csv(0, 10), 'part-70.csv': csv(10, 20) })).train.count).toBe(16);
    const named = await openFiles({ 'a-0-of-3.csv': csv(0, 10) }, { path: '/data/a-0-of-3.csv' });
    expect(named.notes).toContainEqual(expect.stringContaining('only 1 of 3 shards'));
  });

  test.each(['train-1.csv', 'more.csv', 'later/train.csv'])('%s is refused if it would be left out', async (name) => {
    const files = { [name]: csv(0, 4), 'train.csv': csv(0, 10), 'test.csv': csv(10, 14) };
    await expect(openFiles(files)).rejects.toThrow(`would not be read: /data/${name}`);
    expect((await openFiles(files, { path: '/data/train.csv' })).train.count).toBe(10);
  });

  test('other tables and files for prediction are no loss', async () => {
    const others = { 'stores.csv': 'store,city\n1,a\n2,b\n', 'to_predict.csv': csv(0, 4) };
    expect((await openFiles({ ...others, 'train.csv': csv(0, 10), 'test.csv': csv(10, 14) })).train.count).toBe(10);
  });

  test('shards with different columns are refused', async () => {
    const files = { 'part-0.csv': csv(0, 10), 'part-1.csv': csv(10, 20).replace('x', 'z') };
    await expect(openFiles(files)).rejects.toThrow(/part-1.csv: columns: .*only one has z/);
  });

  test('two configurations are two data sets, and so are two years', async () => {
    const shards = ['de', 'en'].flatMap((name) => [0, 1].map((at) => [`${name}/train-${at}-of-2.csv`, csv(0, 10)]));
    await expect(openFiles(Object.fromEntries(shards))).rejects.toThrow(/2 data sets.*path of one data set's folder/);
    await expect(openFiles({ 's_2023.csv': csv(0, 9), 's_2024.csv': csv(0, 9) })).rejects.toThrow('2 data sets');
  });
});

describe('text', () => {
  test('is the text field of each shard, without the card, keys or escapes', async () => {
    const files = {
      ...card,
      'data/train-00000-of-00002.jsonl.gz': gzipSync(documents('a\n"b"', 'é')),
      'data/train-00001-of-00002.jsonl.gz': gzipSync(documents('c')),
      'data/validation-00000-of-00001.parquet': parquet('text'),
    };
    expect(await textOf(files)).toEqual(['a\n"b"\né\nc\n', 'first 你好\nthe "second"\n']);
  });

  test('in plain files is read without the card', async () => {
    expect(await textOf({ ...card, 'corpus.txt': 'words' })).toEqual(['words', undefined]);
  });

  test('in one of several fields must be named', async () => {
    const files = { 'train.jsonl': jsonLines([{ question: 'why', answer: 'because' }]) };
    await expect(textOf(files)).rejects.toThrow(/question, answer\); set data.target/);
    expect(await textOf(files, 'answer')).toEqual(['because\n', undefined]);
  });

  test.each([
    ['data/train.arrow', Uint8Array.of(255, 255, 255, 255, 1, 1, 0, 0), 'Arrow files'],
    ['data/train.jsonl.zst', Uint8Array.of(0x28, 0xb5, 0x2f, 0xfd, 4, 1), 'unpack'],
    ['data/train.parquet', 'version https://git-lfs.github.com/spec/v1\n', 'git lfs pull'],
  ])('is never the card beside %s', async (name, content, message) => {
    await expect(openFiles({ ...card, [name]: content })).rejects.toThrow(message);
    await expect(openFiles({ ...card, [name]: content }, { kind: 'text' })).rejects.toThrow(message);
  });
});

test.each<[string, Files]>([
  ['text', { ...card, 'load.py': 'pass', 'corpus.jsonl': documents('a', 'b') }],
  ['text', { ...card, 'data/train-00000-of-00001.parquet': parquet('text') }],
  ['text', { 'a.ts': 'a', 'b.ts': 'b', 'settings.json': '{"a": 1}' }],
  ['table', { ...card, 'churn.jsonl': jsonLines(rows(0, 9)) }],
  ['table', { 'wine.csv': csv(0, 9), 'notes.json': '{}', 'codebook.xlsx': '' }],
  ['images', { ...card, 'data/train-00000-of-00001.parquet': parquet('image') }],
  ['images', { 'train/cat/1.png': '', 'train/metadata.jsonl': '{"a": 1}', 'labels.json': '{}' }],
  ['images', { ...Object.fromEntries([1, 2, 3, 4].map((at) => [`cat/${at}.png`, ''])), 'train.json': '{}' }],
  ['images', { 'train/1.png': '', 'train/metadata.csv': 'file_name,label\n1.png,cat\n' }],
  ['text', { 'a.py': 'a', 'b.py': 'b', 'model.pkl': '\x80\x04' }],
])('the kind is detected: %s (%#)', async (kind, files) => {
  expect(await kindsAt('/data', treeDisk(files), 'path')).toEqual([kind]);
});

describe('a file that exists', () => {
  test.each(['/data/test.csv', '/data/shared'])('serves as data.testPath at %s', async (testPath) => {
    const files = {
      'own/a.csv': csv(0, 10),
      'train.csv': csv(0, 4),
      'test.csv': csv(10, 16),
      'shared/test.csv': csv(10, 16),
      'common.csv': csv(10, 16),
    };
    const fields = { kind: 'table', path: '/data/own', shards: 'own' } as const;
    const dataset = await openFiles(files, { ...fields, testPath });
    expect(dataset.digest).toEqual((await openFiles(files, { ...fields, testPath: '/data/common.csv' })).digest);
  });

  test.each([
    ['t.xls', 'save the sheet as CSV'],
    ['t.ods', 'save the sheet as CSV'],
    ['t.dta', 'export the table as CSV'],
    ['t.data', 'set data.kind=table'],
  ])('is refused with its format and the fix: %s', async (name, fix) => {
    const { message } = await openFiles({ [name]: 'x' }, { path: `/data/${name}` }).catch((error) => error);
    expect(message).toContain(fix);
    expect(message).not.toContain('no data set');
  });

  test('is read under any name once it is declared a table', async () => {
    const dataset = await openFiles({ 'iris.data': csv(0, 10) }, { kind: 'table', path: '/data/iris.data' });
    expect(dataset.train.count + dataset.test.count).toBe(10);
  });
});
