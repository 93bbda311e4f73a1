/** @module-tag slow */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Overview } from '../../bin/data/overview.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { writeDigits } from '../support/digits-folder.ts';
import { writeImages } from '../support/image-folder.ts';
import { murmurInProcess } from './in-process.ts';

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-data-'));
  const digits = digitsDataset({ seed: 1, train: 40, test: 20 });
  await writeDigits(join(folder, 'idx'), digits);
  await writeImages(join(folder, 'png'), digits);
  await writeFile(join(folder, 'png/train/README.txt'), 'Handwriting.');
  await writeFile(join(folder, 'hamlet.txt'), 'To be, or not to be.\n'.repeat(400));
});
afterAll(() => rm(folder, { recursive: true }));

const overviewOf = async (...args: string[]): Promise<Overview> => {
  const { status, stdout, stderr } = await murmurInProcess(['data', ...args, '--json'], folder);
  expect([status, stderr]).toEqual([0, '']);
  return JSON.parse(stdout);
};

test('prints the kind, shapes, classes, a text preview of the first samples, and what was skipped', async () => {
  const { status, stdout } = await murmurInProcess(['data', 'png', '--check'], folder);
  expect(status).toBe(0);
  const lines = stdout.split('\n');
  expect(lines[0]).toBe('png is read as data.kind=images');
  expect(lines).toContain('samples  40 for training, 20 for testing');
  expect(lines).toContain('shape    28 x 28');
  expect(stdout).toMatch(/^classes {2}10: 0 \(4\), 1 \(4\), .*, 9 \(4\)$/m);
  expect(stdout).toMatch(/^note {5}skipped non-image files \(README.txt\)$/m);
  // Digits are light on dark.
  const preview = lines.slice(-13).join('');
  expect(preview).toMatch(/[#%@]/);
  expect(preview.match(/ /g)!.length).toBeGreaterThan(preview.length / 3);
});

test('names a broken image', async () => {
  await writeImages(join(folder, 'more'), digitsDataset({ seed: 1, train: 80, test: 20 }));
  await writeFile(join(folder, 'more/train/0/broken.png'), 'not an image');
  expect((await overviewOf('more')).notes).toEqual([
    expect.stringMatching(/^skipped 1 of 101 images that cannot be decoded \(.*broken.png is not a PNG, JPEG/),
  ]);
});

test('the same samples have the same digest in any file format', async () => {
  const idx = await overviewOf('idx');
  const png = await overviewOf('png');
  expect([idx.kind, png.kind]).toEqual(['mnist', 'images']);
  const { kind: _, notes: __, ...same } = png;
  expect(idx).toMatchObject(same);
});

test('distinguishes text from images, and applies scenario fields', async () => {
  const text = await overviewOf('hamlet.txt', '--set', 'data.context=9');
  expect(text).toMatchObject({ kind: 'text', task: 'next-token', shape: [9], classes: null });
  expect(text.first[0]).toEqual({ target: '', lines: ['"To be, or"'] });
  expect((await overviewOf('idx', '--set', 'data.kind=idx')).kind).toBe('idx');
});

test('rejects a missing path and options that do not apply', async () => {
  const nowhere = await murmurInProcess(['data', 'nowhere'], folder);
  expect([nowhere.status, nowhere.stderr]).toEqual([2, expect.stringContaining('the file or folder does not exist')]);
  const wrong = await murmurInProcess(['data', 'png', '--set', 'data.context=9'], folder);
  expect([wrong.status, wrong.stderr]).toEqual([
    2,
    expect.stringContaining('data.context: this option is not supported'),
  ]);
});
