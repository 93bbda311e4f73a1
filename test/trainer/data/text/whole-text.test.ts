import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { mixedBits } from '../../../../src/support/random.ts';
import { nodeDisk } from '../../../../src/system/disk.ts';
import { describeLoss } from '../../../../trainer/data/data-loss.ts';
import type { Dataset } from '../../../../trainer/data/dataset.ts';
import { isTrainingData, loadTestSet } from '../../../../trainer/data/load.ts';
import { readCorpus } from '../../../../trainer/data/records/text-corpus.ts';
import type { Reference } from '../../../../trainer/data/reference.ts';
import { LongPassage } from '../../../../trainer/data/text/passage.ts';
import { TextAlphabet } from '../../../../trainer/data/text/text-alphabet.ts';
import { TextFile } from '../../../../trainer/data/text/text-file.ts';
import { findText } from '../../../../trainer/data/text/text-files.ts';
import { tokenizerOf } from '../../../../trainer/data/text/tokens.ts';
import { windowsOf } from '../../../../trainer/data/text/windows.ts';
import { referenceOf } from '../../../../trainer/formats/mur/usage-of.ts';
import { openContainer } from '../../../../trainer/machine/container-file.ts';
import { failureOf } from '../../../support/failures.ts';
import { jsonLines } from '../records/open-files.ts';
import { storedTexts } from './stored-texts.ts';
import { decoderOf, load, write } from './text-folders.ts';

const ENGLISH = 'the cat sat on a mat\n';
const GERMAN = 'ZWEI HUNDE BELLEN 42\n';

/** Returns the share of the training windows that are not English, from at most 1,000 of them. */
function germanShare(dataset: Dataset): number {
  const { train } = dataset;
  const decode = decoderOf(dataset);
  const count = Math.min(train.count, 1000);
  const windows = Array.from({ length: count }, (_, at) =>
    decode(train, Math.floor((at * train.count) / count), mixedBits(1, at)),
  );
  return windows.filter(([input]) => /[A-Z24]/.test(input)).length / count;
}

function longPassage(text: string): LongPassage {
  const bytes = Buffer.from(text);
  const read = (from: number, length: number) => bytes.subarray(from, from + length);
  return new LongPassage([new TextFile({ path: 'a.txt', size: bytes.length, read })], 0, bytes.length);
}

function tokenizerJson(model: object, more: object = {}): string {
  const absent = { added_tokens: [], normalizer: null, pre_tokenizer: null, post_processor: null, decoder: null };
  return JSON.stringify({ ...absent, model, ...more });
}

const vocabularyOf = (tokens: Iterable<string>) =>
  Object.fromEntries([...new Set(tokens)].map((token, id) => [token, id]));
const modelOf = ({ task, sampleShape, preparation }: Dataset): Reference => ({
  task,
  sampleShape,
  preparation: preparation!,
  field: 'start',
});

describe('windows', () => {
  test('cover a text that has more than 2^20 of them', async () => {
    const place = await write({ 'train.txt': ENGLISH.repeat(150_000) + GERMAN.repeat(150_000), 'val.txt': GERMAN });
    const dataset = await load(place, { context: 3 });
    expect(dataset.train.count).toBe(2_100_000 - 1);
    expect(germanShare(dataset)).toBeCloseTo(0.5, 2);
    const few = await load(place, { context: 3, train: 100 });
    expect([few.train.count, germanShare(few)]).toEqual([100, 0.5]);
  });

  test('cover a text that is read on demand, and the characters that its vocabulary lacks are recorded', async () => {
    const text = `${ENGLISH.repeat(1_234_567)}é${ENGLISH.repeat(365_433)}${GERMAN.repeat(1_600_000)}`;
    const place = await write({ 'train.txt': text, 'val.txt': GERMAN });
    const dataset = await load(place, { context: 16 });
    expect(dataset.train.count).toBe(4_200_000);
    expect(germanShare(dataset)).toBeCloseTo(0.5, 2);
    // Stored manifests depend on the size of this vocabulary.
    expect(dataset.outputShape).toEqual([16, new Set(ENGLISH + GERMAN).size + 1]);
    expect(dataset.losses).toMatchObject([{ count: 1, unit: 'character', reason: expect.stringContaining('é') }]);
    expect(decoderOf(dataset)(dataset.train, dataset.train.count - 1, 2 ** 32 - 1)[1]).toBe(text.slice(-16));
    expect(germanShare(await load(place, { context: 16, tokens: 'bytes', train: 100 }))).toBe(0.5);
  });

  test('of a tokenizer.json reach the ends of paragraphs without spaces', () => {
    const characters = Array.from({ length: 50 }, (_, at) => String.fromCodePoint(0x4e00 + at));
    const passage = longPassage(`${characters.join('')}\n\n`.repeat(100));
    const json = tokenizerJson({ type: 'BPE', vocab: vocabularyOf([...characters, '\n']), merges: [] });
    const options = {
      tokenizer: tokenizerOf({ kind: 'tokenizer', json }),
      context: 8,
      requested: null,
      place: 'a.txt',
    };
    const split = windowsOf(passage, { ...options, split: 'train' });
    const counts = new Uint32Array(51);
    const window = new Float32Array(8);
    for (let index = 0; index < split.count; index++) {
      for (let eighth = 0; eighth < 8; eighth++) {
        split.read(index, window, 0, eighth * 2 ** 29);
        for (const token of window) counts[token]!++;
      }
    }
    // Each character occurs 100 times in 8 passes. Fewer windows start at a line break, which has only one byte.
    expect(Math.min(...counts)).toBeGreaterThan(0.8 * 800);
  });
});

describe('records', () => {
  test('give the same text from a temporary file as from memory', async () => {
    const texts = Array.from({ length: 300 }, (_, at) => `é ${at} `.repeat(at % 40));
    const shards = [texts.slice(0, 100), texts.slice(100)].map((some) => jsonLines(some.map((text) => ({ text }))));
    const place = await write({ 'a.jsonl': shards[0]!, 'b.jsonl': shards[1]! });
    for (const limit of [1, 100, 1000, 10 ** 6]) {
      const corpus = await readCorpus(nodeDisk, [join(place, 'a.jsonl'), join(place, 'b.jsonl')], 'text', limit);
      expect(new TextFile(corpus).read(0, corpus.size)).toBe(`${texts.filter((text) => text !== '').join('\n')}\n`);
    }
  });

  const records = (missing: number) =>
    jsonLines(Array.from({ length: 200 }, (_, at) => (at < 200 - missing ? { text: ENGLISH } : { body: GERMAN })));

  test('without text are recorded up to 1%', async () => {
    const place = await write({ 'train.jsonl': records(2) });
    expect((await load(place)).losses!.map(describeLoss)).toEqual([
      `2 of 200 records without text in the field text (${join(place, 'train.jsonl')}, line 199)`,
    ]);
  });

  test.each(['train', 'validation'])('without text are refused in the %s split beyond 1 percent', async (split) => {
    const place = await write({ 'train.jsonl': records(0), [`${split}.jsonl`]: records(3) });
    expect((await failureOf(load(place), 'DATA_MISSING')).message).toContain(`${split}.jsonl, line 198`);
  });
});

describe('files that are not read', () => {
  const text = ENGLISH.repeat(1000);
  const corpus = { 'a.txt': text };
  const cases: [string, Record<string, string>, (text: string) => string | Uint8Array][] = [
    ['b.md', corpus, String],
    ['b.csv', corpus, String],
    ['b.jsonl', corpus, (text) => jsonLines([{ text }])],
    ['b.txt', corpus, (text) => Buffer.from(text, 'utf16le').fill(1, 0, 4)],
    ['b.pdf', corpus, (text) => `%PDF\0${text}`],
    ['b.txt.gz', corpus, (text) => gzipSync(text, { level: 0 })],
    ['wiki_01', { wiki_00: text }, (text) => `\x01${text}`],
    ['extra.txt', { 'train.txt': text, 'val.txt': ENGLISH.repeat(10) }, String],
    ['b.txt', { 'train.jsonl': jsonLines([{ text }]) }, String],
  ];

  test.each(cases)('are recorded up to 1 percent, and refused beyond: %s', async (name, others, content) => {
    const small = await write({ ...others, [name]: content(GERMAN) });
    expect((await load(small)).losses).toMatchObject([{ unit: 'byte', files: [join(small, name)] }]);
    const large = await write({ ...others, [name]: content(GERMAN.repeat(20)) });
    expect((await failureOf(load(large), 'DATA_MISSING')).message).toContain(join(large, name));
    expect((await findText(nodeDisk, large, 'PATH')).notes).toContainEqual(expect.stringContaining(join(large, name)));
  });

  test('are no loss if they describe the text, or are its source', async () => {
    const other = GERMAN.repeat(100);
    const cards = { 'README.md': other, LICENSE: other, 'prepare.py': other, 'cover.png': `\x01${other}` };
    const sources = { 'a.pdf': `\x01${other}`, 'a.txt.gz': `\x01${other}`, 'more.tar.gz': `\x01${other}` };
    const dataset = await load(await write({ ...corpus, 'more/b.txt': text, ...cards, ...sources }));
    expect([dataset.losses, germanShare(dataset)]).toEqual([[], 0]);
  });
});

describe('characters outside the vocabulary', () => {
  test('of a text with too many are recorded up to 1%, and refused beyond', async () => {
    const rare = (count: number) =>
      Array.from({ length: count }, (_, at) => String.fromCodePoint(0x4e00 + at)).join('');
    const { losses } = await load(await write({ 'a.txt': rare(8200) }));
    expect(losses).toMatchObject([{ count: 9, total: 8200, unit: 'character' }]);
    const { message } = await failureOf(load(await write({ 'a.txt': rare(9000) })), 'DATA_MISSING');
    expect(message).toContain('set data.tokens to "bytes"');
  });

  test('of a sample are added if they are more than 1% of a long text', () => {
    const english = ENGLISH.repeat(1000);
    const vocabularyWith = (lines: number) =>
      new TextAlphabet([longPassage(english + GERMAN.repeat(lines))]).vocabulary(() => [english]);
    expect(vocabularyWith(10)).toBe('\n acehmnost\u{FFFD}');
    expect(vocabularyWith(20)).toBe('\n 24BDEHILNUWZacehmnost\u{FFFD}');
  });

  const lowercase = [...ENGLISH];
  test.each([
    { type: 'BPE', unk_token: '?', vocab: vocabularyOf(['?', ...lowercase]), merges: [] },
    { type: 'BPE', vocab: vocabularyOf(lowercase), merges: [] },
    { type: 'WordLevel', unk_token: '?', vocab: vocabularyOf(['?', ...ENGLISH.split(/\s/, 6)]) },
    { type: 'Unigram', unk_id: 0, vocab: [...new Set(['?', ...lowercase])].map((token) => [token, -1]) },
  ])('of a tokenizer.json are refused: $type', async (model) => {
    const splitter = { pre_tokenizer: { type: 'Whitespace' }, normalizer: { type: 'Lowercase' } };
    const tokenizer = { 'tokenizer.json': tokenizerJson(model, splitter) };
    const fields = { tokens: 'tokenizer.json', context: 4 };
    const covered = await load(await write({ ...tokenizer, 'a.txt': ENGLISH.toUpperCase().repeat(99) }), fields);
    expect(covered.losses).toEqual([]);
    const place = await write({ ...tokenizer, 'a.txt': `${ENGLISH}жук\n`.repeat(99) });
    expect((await failureOf(load(place, fields), 'DATA_MISSING')).message).toContain('such as "ж"');
  });

  test('of a saved model are refused in training and in evaluation', async () => {
    const model = modelOf(await load(await write({ 'a.txt': `${ENGLISH}\u{FFFD}`.repeat(99) })));
    const place = await write({ 'a.txt': (ENGLISH + GERMAN).repeat(99) });
    expect((await failureOf(load(place, { reference: model }), 'DATA_MISSING')).message).toContain('newHead=true');
    expect((await load(place, { reference: { ...model, hasNewHead: true } })).losses).toEqual([]);
    await failureOf(loadTestSet(place, 1, nodeDisk, '--data', model, false), 'DATA_MISSING');
  });
});

describe('a released model', () => {
  const folder = fileURLToPath(new URL('../../../released/mur-text-holdout', import.meta.url));
  const released = async (name: keyof typeof storedTexts) =>
    referenceOf(await openContainer(join(folder, `${name}.mur`)));

  test.each([
    ['folder', 121],
    ['gaps', 109],
  ] as const)('is scored on the text that its run held out: %s', async (name, windows) => {
    const place = await write(storedTexts[name]());
    expect(await isTrainingData(place, nodeDisk, await released(name))).toBe(true);
    expect((await loadTestSet(place, 1, nodeDisk, '--data', await released(name))).test.count).toBe(windows);
  });

  test('of records beyond 256 MiB gets the same vocabulary and held-out text, and the rest is read too', async () => {
    const dataset = await load(await write(storedTexts.records()), { context: 8, test: 64 });
    const { train, preparation, losses } = dataset;
    expect(preparation).toEqual((await released('records')).preparation);
    expect(train.count).toBe(Math.floor((0.9 * 2 ** 28 + 2 ** 21) / 8));
    expect(decoderOf(dataset)(train, train.count - 10)[0]).toContain('\u{FFFD}');
    expect(losses).toMatchObject([{ count: 680_569, unit: 'character' }]);
  });
});
