import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { digitsDataset } from '../../../trainer/data/builtin/digits.ts';
import type { Split } from '../../../trainer/data/dataset.ts';
import { pixelsOf } from '../../support/digits-folder.ts';
import { writeImages } from '../../support/image-folder.ts';
import { openData } from '../../support/open-data.ts';
import { npyBytes } from './arrays/npy-bytes.ts';
import { idxBytes } from './idx-bytes.ts';

/** Enough samples for every class to be in both splits. */
const digits = digitsDataset({ seed: 1, train: 60, test: 30 });
const parts = [['train', digits.train] as const, ['t10k', digits.test] as const];

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-forms-'));
});
afterAll(() => rm(folder, { recursive: true }));

type Spelling = (part: string, content: string, rank: number) => string;
const published: Spelling = (part, content, rank) => `${part}-${content}-idx${rank}-ubyte`;

/** Returns the four IDX files, with labels that start at `first`. */
const idx = (spell: Spelling, first = 0) =>
  parts.flatMap(([part, split]) => {
    const labels = Uint8Array.from(split.labels!, (label) => label + first);
    return [
      [spell(part, 'images', 3), idxBytes([split.count, 28, 28], pixelsOf(split))] as const,
      [spell(part, 'labels', 1), idxBytes([split.count], labels)] as const,
    ];
  });

function table(split: Split, separator: string, end: string): string {
  const pixels = pixelsOf(split);
  const names = Array.from({ length: 784 }, (_, at) => `${Math.floor(at / 28) + 1}x${(at % 28) + 1}`);
  const rows = Array.from(split.labels!, (label, row) => [label, ...pixels.subarray(784 * row, 784 * (row + 1))]);
  return [['label', ...names], ...rows, []].map((cells) => cells.join(separator)).join(end);
}

const csv = (separator: string, end: string) => [
  ['mnist_train.csv', table(digits.train, separator, end)] as const,
  ['mnist_test.csv', table(digits.test, separator, end)] as const,
];

const arrays = [['train', digits.train] as const, ['test', digits.test] as const].flatMap(([part, split]) => [
  [`x_${part}.npy`, npyBytes('|u1', [split.count, 28, 28], pixelsOf(split))] as const,
  [`y_${part}.npy`, npyBytes('<i4', [split.count], split.labels!)] as const,
]);

/** The same digits in several common formats. */
const forms: readonly (readonly [string, string, readonly (readonly [string, string | Uint8Array])[]])[] = [
  ['as published', 'mnist', idx(published)],
  ['in a folder below, packed', 'mnist', idx((...part) => `MNIST/raw/${published(...part)}.gz`)],
  ['in a folder for each file', 'mnist', idx((...part) => `${published(...part)}/${published(...part)}`)],
  ['in upper case', 'mnist', idx((...part) => published(...part).toUpperCase())],
  ["under EMNIST's names", 'idx', idx((...part) => `emnist-digits-${published(...part).replace('t10k', 'test')}`)],
  ['with labels from 1 on', 'idx', idx(published, 1)],
  ['as a table', 'table', csv(',', '\n')],
  ['as a table with semicolons', 'table', csv(';', '\r\n')],
  ["as NumPy's arrays", 'arrays', arrays],
];

test('the same digits have the same digest in every format', async () => {
  const digests: [string, string | null][] = [];
  for (const [at, [form, kind, files]] of forms.entries()) {
    for (const [name, content] of files) {
      const path = join(folder, String(at), name);
      await mkdir(dirname(path), { recursive: true });
      await writeFile(path, name.endsWith('.gz') ? gzipSync(content) : content);
    }
    digests.push([form, (await openData(kind, join(folder, String(at)))).digest]);
  }
  await writeImages(join(folder, 'png'), digits);
  digests.push(['as images', (await openData('images', join(folder, 'png'))).digest]);
  const [[, digest]] = digests as [[string, string]];
  expect(digest).toMatch(/^[0-9a-f]{16}$/);
  expect(digests).toEqual(digests.map(([form]) => [form, digest]));
});
