import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { digitsDataset } from '../../../trainer/data/builtin/digits.ts';
import { openData } from '../../support/open-data.ts';
import { idxBytes } from './idx-bytes.ts';

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-digest-'));
});
afterEach(() => rm(folder, { recursive: true }));

/** Returns the digest of some binary images that are written with the given names, labels and white level. */
async function digestOf(
  spell: (part: string, rank: number) => string,
  { labels = [7, 8], white = 255, isFirstBlack = false } = {},
): Promise<string | null> {
  const pixels = new Uint8Array(2 * labels.length).fill(white, isFirstBlack ? 1 : 0);
  const place = await mkdtemp(join(folder, 'set-'));
  for (const split of ['train', 't10k']) {
    const files = [
      [spell(`${split}-images`, 3), idxBytes([labels.length, 1, 2], pixels)] as const,
      [spell(`${split}-labels`, 1), idxBytes([labels.length], Uint8Array.from(labels))] as const,
    ];
    for (const [name, content] of files) {
      await writeFile(join(place, name), name.endsWith('.gz') ? gzipSync(content) : content);
    }
  }
  return (await openData('mnist', place)).digest;
}

const published = (part: string, rank: number) => `${part}-idx${rank}-ubyte`;

test('the same data has the same digest in any file format', async () => {
  const digest = await digestOf(published);
  expect(digest).toMatch(/^[0-9a-f]{16}$/);
  expect(await digestOf((part, rank) => `${part}.idx${rank}-ubyte.gz`)).toBe(digest);
  expect(await digestOf(published, { white: 1 })).toBe(digest);
});

test('different targets, samples or counts change the digest', async () => {
  const others = [{}, { labels: [7, 9] }, { labels: [7, 8, 8] }, { isFirstBlack: true }];
  const digests = await Promise.all(others.map((other) => digestOf(published, other)));
  expect(new Set(digests).size).toBe(others.length);
});

test('generated data has no digest', () => {
  expect(digitsDataset({ seed: 1, train: 10, test: 10 }).digest).toBeNull();
});
