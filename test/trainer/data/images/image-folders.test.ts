import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { failureOf } from '../../../support/failures.ts';
import { BMP, folderWith, gray, LOSSY_WEBP, openImages, samplesOf } from './image-files.ts';
import { pngBytes } from './png-bytes.ts';

/** The same two classes in both splits. */
const twoClasses = (a: Uint8Array, b: Uint8Array, extension = 'png') =>
  folderWith(
    Object.fromEntries(
      ['train', 'test'].flatMap((split) => [
        [`${split}/a/x.${extension}`, a],
        [`${split}/b/x.${extension}`, b],
      ]),
    ),
  );
const gray16 = (value: number) => pngBytes({ width: 1, height: 1, depth: 16, type: 0 }, [[value >> 8, value & 255]]);
/** One pixel of this level beside a transparent one. */
const drawing = (level: number) => pngBytes({ width: 2, height: 1, depth: 8, type: 4 }, [[level, 255, 0, 0]]);

describe('16-bit images', () => {
  test.each([8, 10, 12, 14, 16])('with %i-bit values share one scale', async (bits) => {
    const white = 2 ** bits - 1;
    const dataset = await openImages(await twoClasses(gray16(white), gray16(Math.round(white / 5))));
    expect(samplesOf(dataset)).toEqual([
      ['a', 255],
      ['b', 51],
    ]);
    expect((dataset.preparation!.input as { bitDepth?: number }).bitDepth).toBe(bits === 16 ? undefined : bits);
  });

  test('are compared with the background at their own bit depth', async () => {
    const white = pngBytes({ width: 2, height: 1, depth: 16, type: 4 }, [[3, 255, 255, 255, 0, 0, 0, 0]]);
    const dataset = await openImages(await twoClasses(white, white));
    expect(samplesOf(dataset)[0]).toEqual(['a', 255, 0]);
  });

  test("in a peer's own data take the scale of the shared test set, and clipping is reported", async () => {
    const testPath = await twoClasses(gray16(1023), gray16(900));
    const dataset = await openImages(await twoClasses(gray16(4000), gray16(341)), { shards: 'own', testPath });
    expect(samplesOf(dataset)).toEqual([
      ['a', 255],
      ['b', 85],
    ]);
    expect(dataset.notes!.join()).toMatch(/values above 1023 are clipped to white \(.*x\.png/);
  });
});

test.each([
  ['black', [0, 90], undefined, [0, 255, 90, 255]],
  ['white', [255, 250], 0, [255, 0, 250, 0]],
  ['white and black', [255, 0], 128, [255, 128, 0, 128]],
])('%s drawings on a transparent background stay visible', async (_, [a, b], background, pixels) => {
  const dataset = await openImages(await twoClasses(drawing(a!), drawing(b!)));
  expect(samplesOf(dataset).flatMap((sample) => sample.slice(1))).toEqual(pixels);
  expect((dataset.preparation!.input as { background?: number }).background).toBe(background);
  expect(dataset.notes).toHaveLength(background === undefined ? 0 : 1);
});

test.each([
  ['size and color', pngBytes({ width: 2, height: 1, depth: 8, type: 2 }, [[255, 0, 0, 0, 0, 255]])],
  ['bit depth', gray16(4000)],
])('the %s of the test images does not change the training samples', async (_, image) => {
  const train = { 'train/a/x.png': gray16(1023), 'train/b/x.png': gray16(205) };
  const dataset = await openImages(await folderWith({ ...train, 'test/a/x.png': image, 'test/b/x.png': image }));
  expect(samplesOf(dataset)).toEqual([
    ['a', 255],
    ['b', 51],
  ]);
});

test.each(['webp', 'bmp', 'JPG'])('WebP and BMP files named .%s are read', async (extension) => {
  const dataset = await openImages(await twoClasses(LOSSY_WEBP, BMP, extension));
  expect(dataset).toMatchObject({ sampleShape: [1, 2, 3], train: { count: 2 }, notes: [] });
});

test('images with a wrong extension or none are found by their content', async () => {
  const files = {
    'train/a/1.png': gray(100),
    'train/a/2': gray(110),
    'train/a/3.gif': gray(120),
    'test/a/4.png': gray(99),
  };
  expect(samplesOf(await openImages(await folderWith(files)))).toEqual([
    ['a', 100],
    ['a', 110],
    ['a', 120],
  ]);
});

test.each([
  ['GIF', 'gif', 'GIF89a', 'DATA_CORRUPT'],
  ['HEIC', 'HEIC', '\0\0\0\x18ftypheic', 'DATA_CORRUPT'],
  ['TIFF', 'jpg', 'II*\0', 'DATA_MISSING'],
] as const)(
  'a folder of %s files named .%s is refused with the format and a file',
  async (format, extension, head, code) => {
    const folder = await twoClasses(Buffer.from(head), Buffer.from(head), extension);
    const { message } = await failureOf(openImages(folder), code);
    expect(message).toContain(join(folder, 'train/a', `x.${extension}`));
    expect(message).toMatch(new RegExp(`${format} (is not supported|file)`));
  },
);

test.each(['@eaDir', '.thumbnails', '@__thumb', '#recycle', '$RECYCLE.BIN'])(
  '%s is neither class nor sample',
  async (name) => {
    const folder = await folderWith({
      'train/a/1.png': gray(100),
      [`train/a/${name}/1.png/thumb.png`]: gray(1),
      [`train/${name}/thumb.png`]: gray(1),
      'test/a/2.png': gray(100),
    });
    const dataset = await openImages(folder);
    expect([dataset.outputShape, samplesOf(dataset)]).toEqual([[1], [['a', 100]]]);
  },
);

test.each(['thumbnails', 'Thumbs', '_thumb'])('%s next to images is skipped, but can name a class', async (name) => {
  const folder = await folderWith({
    [`train/${name}/1.png`]: gray(100),
    [`train/${name}/${name}/1.png`]: gray(1),
    'train/z/1.png': gray(200),
    [`test/${name}/2.png`]: gray(100),
  });
  const dataset = await openImages(folder);
  expect(samplesOf(dataset).sort()).toEqual([
    [name, 100],
    ['z', 200],
  ]);
  expect(dataset.notes).toContainEqual(expect.stringContaining('skipped thumbnail folders'));
});

test('class names match across Unicode forms', async () => {
  const name = 'Café';
  const folder = await folderWith({
    [`train/${name.normalize('NFC')}/1.png`]: gray(100),
    [`test/${name.normalize('NFD').toLowerCase()}/2.png`]: gray(200),
  });
  expect(samplesOf(await openImages(folder), 'test')).toEqual([[name.normalize('NFC'), 200]]);
});
