import { existsSync } from 'node:fs';
import { open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { datasetPath } from '../../../../benchmarks/local-datasets.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { nodeDisk } from '../../../../src/system/disk.ts';
import { VirtualClock } from '../../../../src/system/virtual-clock.ts';
import type { Dataset, Split } from '../../../../trainer/data/dataset.ts';
import { fetchDataset, loadDataset } from '../../../../trainer/data/load.ts';
import { failureOf } from '../../../support/failures.ts';
import { smallTokenizer } from '../../../support/small-tokenizer.ts';
import { decoderOf, load, write } from './text-folders.ts';

const textsOf = (dataset: Dataset, split: Split, index: number, draw?: number) =>
  decoderOf(dataset)(split, index, draw);

/** Every line differs, so a window's content identifies its position. */
const VERSES = Array.from({ length: 400 }, (_, line) => `${line} times ${line} are ${line * line}.\n`).join('');

describe('a text', () => {
  test('that is private is windowed as usual, and is evaluated on the shared text', async () => {
    const own = await write({ 'a.txt': VERSES });
    const shared = await write({ 'b.txt': `of all ${VERSES}` });
    const options = { context: 20, tokens: 'bytes', shards: 'own' } as const;
    const alone = await load(own, options);
    expect(alone).toMatchObject({ outputShape: [20, 256], digest: null });
    const judged = await load(own, { ...options, testPath: shared });
    expect(textsOf(judged, judged.train, 3)).toEqual(textsOf(alone, alone.train, 3));
    expect(textsOf(judged, judged.test, 3)).toEqual(textsOf(await load(shared, options), judged.test, 3));
    const numbered = await failureOf(load(own, { shards: 'own' }), 'CONFIG_INVALID');
    expect(numbered.message).toContain(
      'data.tokens: with private text, each peer would build a different character vocabulary',
    );
  });

  test('is cut into windows whose targets are the next characters', async () => {
    const dataset = await load(await write({ 'a.txt': VERSES }), { context: 20 });
    expect(dataset).toMatchObject({ task: 'next-token', sampleShape: [20], targetSize: 20 });
    expect(dataset.outputShape).toEqual([20, new Set(VERSES).size]);
    const cut = Math.floor(0.9 * VERSES.length);
    expect(dataset.train.count).toBe(Math.floor((cut - 1) / 20));
    expect(dataset.test.count).toBe(Math.floor((VERSES.length - cut - 1) / 20));
    expect(textsOf(dataset, dataset.train, 3)).toEqual([VERSES.slice(60, 80), VERSES.slice(61, 81)]);
    expect(textsOf(dataset, dataset.test, 2)[0]).toEqual(VERSES.slice(cut + 40, cut + 60));
  });

  test('is never cut inside a character', async () => {
    for (const start of ['', 'a']) {
      const { outputShape } = await load(await write({ 'a.txt': start + '😀'.repeat(99) }), { context: 1 });
      expect(outputShape).toEqual([1, start.length + 1]);
    }
  });

  test('is sampled at every offset in training, but never past its end', async () => {
    const place = await write({ 'train.txt': VERSES.slice(0, 95), 'val.txt': VERSES });
    const { train, ...dataset } = await load(place, { context: 10 });
    const random = seededRandom(1);
    const seen = new Set<string>();
    const decode = decoderOf({ train, ...dataset });
    for (let draw = 0; draw < 1000; draw++) {
      const [input, target] = decode(train, draw % train.count, random.below(2 ** 32 - 1));
      expect(VERSES.slice(0, 95)).toContain(input + target.at(-1));
      seen.add(input);
    }
    expect(seen.size).toBe(95 - 10);
  });

  test('is evaluated on windows from the whole held-out text', async () => {
    const dataset = await load(await write({ 'train.txt': 'abc'.repeat(99), 'val.txt': VERSES }), {
      context: 10,
      test: 3,
    });
    const third = 10 * Math.floor(Math.floor((VERSES.length - 1) / 10) / 3);
    expect(textsOf(dataset, dataset.test, 1)[0]).toBe(VERSES.slice(third, third + 10));
  });

  test('gives the same samples in every encoding and with any line ends', async () => {
    const { digest } = await load(await write({ 'a.txt': VERSES }));
    const windows = VERSES.replaceAll('\n', '\r\n');
    for (const content of [`\u{FEFF}${VERSES}`, windows, Buffer.from(`\u{FEFF}${windows}`, 'utf16le')]) {
      expect((await load(await write({ 'a.txt': content }))).digest).toBe(digest);
    }
    expect((await load(await write({ 'a.txt': VERSES.slice(0, -64) }))).digest).not.toBe(digest);
  });

  test('is tokenized as bytes or with a tokenizer.json', async () => {
    const place = await write({ 'a.txt': `the end of the é\n`.repeat(100), 'tokenizer.json': smallTokenizer() });
    const bytes = await load(join(place, 'a.txt'), { tokens: 'bytes', context: 18 });
    expect(bytes.outputShape).toEqual([18, 256]);
    expect(textsOf(bytes, bytes.train, 1)).toEqual(['the end of the é\n', 'he end of the é\nt']);
    // The tokenizer is found by its path, or by its name if it is next to the text.
    const ways = [join(place, 'tokenizer.json'), place, 'tokenizer.json'];
    for (const [path, tokens] of [
      ...ways.map((way) => [join(place, 'a.txt'), way] as const),
      [place, ways[2]!] as const,
    ]) {
      const cut = await load(path, { tokens, context: 8 });
      expect(cut.outputShape).toEqual([8, 263]);
      expect(textsOf(cut, cut.train, 0)).toEqual(['the end of the', ' end of the ']);
    }
  });
});

describe('a folder', () => {
  const contentOf = async (files: Record<string, string | Uint8Array>) => {
    const dataset = await load(await write(files), { context: 1, tokens: 'bytes' });
    const all = (split: Split) =>
      Array.from({ length: split.count }, (_, index) => textsOf(dataset, split, index)[0]).join('');
    return { train: all(dataset.train), test: all(dataset.test) };
  };

  test('is read as one text, in file name order', async () => {
    const files = { 'b/c.py': 'third\n', 'a.md': 'first', 'b/a.md': 'second\n', 'z.png': Uint8Array.of(1, 0, 0, 7) };
    const { train, test } = await contentOf(files);
    // The last character of each text has no successor, so it is not the input of any sample.
    expect([train, test]).toEqual(['first\nsecond\nthi', 'd']);
  });

  test.each([
    ['nanoGPT', 'train.txt', 'val.txt'],
    ['WikiText', 'wiki.train.tokens', 'wiki.valid.tokens'],
    ['folders', 'train/1.txt', 'test/1.txt'],
  ])('has separate files for the held-out text, as in %s', async (_name, train, heldOut) => {
    expect(await contentOf({ [train]: 'to learn.', [heldOut]: 'to tell.' })).toEqual({
      train: 'to learn',
      test: 'to tell',
    });
  });

  test('of source code is not split by file names', async () => {
    const { train, test } = await contentOf({ 'train.py': 'one()\n', 'test.py': 'two()\n', 'model.py': 'three()\n' });
    expect(train + test).toContain('three');
  });

  test('with one text and some notes uses only the text', async () => {
    const files = { 'input.txt': 'abcdefghijklmnopqrstuvwxyz', 'readme.md': 'notes', 'prepare.py': 'program' };
    expect(await contentOf(files)).toEqual({ train: 'abcdefghijklmnopqrstuv', test: 'xy' });
  });

  test('reports the files that are no part of the data', async () => {
    const splits = { 'train.txt': VERSES, 'val.txt': VERSES, 'test.txt': VERSES, 'input.txt': VERSES.repeat(3) };
    const place = await write({ ...splits, 'README.md': VERSES, 'LICENSE.txt': VERSES, 'a.png': '\0' });
    const { notes, losses } = await load(place);
    expect(losses).toEqual([]);
    expect(notes).toEqual([
      `skipped binary files (${join(place, 'a.png')})`,
      `skipped files that describe the data set (${join(place, 'README.md')}, ${join(place, 'LICENSE.txt')})`,
      `skipped the splits that are neither trained nor evaluated on (${join(place, 'test.txt')})`,
      `skipped the text from which the splits were cut (${join(place, 'input.txt')})`,
    ]);
  });
});

describe('invalid input is refused', () => {
  test('text in an unknown encoding', async () => {
    const place = await write({ 'a.txt': Buffer.from('né\n'.repeat(100), 'latin1') });
    const { failure } = await failureOf(load(place), 'DATA_CORRUPT');
    expect(failure).toMatchObject({ file: join(place, 'a.txt'), field: 'line 1' });
  });

  test('a binary file, a folder without text, and a missing path', async () => {
    const place = await write({ 'a.png': Uint8Array.of(0x89, 0x50, 0, 0) });
    expect((await failureOf(load(join(place, 'a.png')), 'DATA_CORRUPT')).failure).toMatchObject({ field: 'content' });
    for (const path of [place, join(place, 'absent')]) {
      expect((await failureOf(load(path), 'DATA_MISSING')).failure).toMatchObject({ field: 'data.path', path });
    }
  });

  test('a text shorter than a sample, and more samples than there are', async () => {
    const short = await failureOf(load(await write({ 'a.txt': 'short' })), 'CONFIG_INVALID');
    expect(short.failure).toMatchObject({ field: 'data.context' });
    const many = await failureOf(load(await write({ 'a.txt': VERSES }), { train: 10_000 }), 'CONFIG_INVALID');
    expect(many.failure).toMatchObject({ field: 'data.train' });
  });

  test('a missing or invalid tokenizer.json', async () => {
    const place = await write({ 'a.txt': VERSES, 'b.json': 'model' });
    for (const [name, code] of [['c.json', 'DATA_MISSING'] as const, ['b.json', 'CONFIG_INVALID'] as const]) {
      const { failure } = await failureOf(load(join(place, 'a.txt'), { tokens: join(place, name) }), code);
      expect(failure).toMatchObject({ field: 'data.tokens' });
    }
  });
});

const published = datasetPath('text/tinyshakespeare-input.txt');
test.skipIf(!existsSync(published))(
  'Tiny Shakespeare is that where no path is given, as nanoGPT cuts it (needs text in MURMUR_DATASETS)',
  { tags: 'datasets' },
  async () => {
    const cacheFolder = await write({ 'text/input.txt': await readFile(published) });
    const data = { kind: 'text', path: null, train: null, test: null };
    // Nothing is downloaded, because the cached file has the published checksum.
    const fetch = () => Promise.reject(new Error('asks'));
    await fetchDataset(data, cacheFolder, { fetch, disk: nodeDisk, clock: new VirtualClock() });
    const { outputShape, train, test } = await loadDataset(data, 1, { disk: nodeDisk, cacheFolder });
    expect([outputShape, train.count, test.count]).toEqual([[64, 65], 15_685, 1742]);
  },
);

describe('a text of gigabytes', () => {
  const GIGABYTES = 6;
  const PHRASE = 'All work and no play makes Jack a dull boy.\n';

  test('is opened and trained on without being read whole, as bytes', async () => {
    const place = join(await write({}), 'large.txt');
    const file = await open(place, 'w');
    // The gaps are zeros, which take no disk space in a sparse file.
    for (let at = 0; at < GIGABYTES; at++) await file.write(PHRASE.repeat(2000), at * 2 ** 30);
    await file.truncate(GIGABYTES * 2 ** 30);
    await file.close();
    let read = 0;
    const disk = {
      ...nodeDisk,
      async open(path: string) {
        const file = await nodeDisk.open(path);
        if (file === null) return null;
        return {
          ...file,
          read(from: number, length: number) {
            read += length;
            return file.read(from, length);
          },
        };
      },
    };
    const data = { kind: 'text', path: place, train: null, test: null, tokens: 'bytes' };
    const dataset = await loadDataset(data, 1, { disk, cacheFolder: '' });
    expect(dataset.train.count).toBe(2 ** 26);
    expect(dataset.test.count).toBe(4096);
    expect(textsOf(dataset, dataset.train, 0)).toEqual([
      (PHRASE + PHRASE).slice(0, 64),
      (PHRASE + PHRASE).slice(1, 65),
    ]);
    expect(textsOf(dataset, dataset.train, dataset.train.count - 1, 2 ** 32 - 1)[0]).toHaveLength(64);
    // The windows are fewer than fit, and still reach the last gigabyte.
    const late = Math.ceil((5 / 5.4) * dataset.train.count) + 1;
    expect(PHRASE.repeat(3)).toContain(textsOf(dataset, dataset.train, late)[0]);
    expect(textsOf(dataset, dataset.test, 4095, 2 ** 32 - 1)[0]).toHaveLength(64);
    expect(read).toBeLessThan(2 ** 24);
  });
});
