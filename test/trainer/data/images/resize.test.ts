import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { withBuild } from '../../../../src/kernels/workspace.ts';
import type { Image } from '../../../../trainer/data/images/image.ts';
import { resized } from '../../../../trainer/data/images/resize.ts';

const gray = (width: number, ...pixels: number[]): Image => ({
  width,
  height: pixels.length / width,
  channels: 1,
  pixels: Uint8Array.from(pixels),
});

/** The figures are Pillow's: `Image.fromarray(...).resize(size, Image.BILINEAR)`. */
test.each([
  ['half as wide', gray(4, 0, 100, 200, 40), 2, 1, [71, 117]],
  ['twice as wide', gray(2, 0, 200), 4, 1, [0, 50, 150, 200]],
  ['a third as high', gray(1, 0, 30, 60, 90, 120, 150), 1, 2, [38, 113]],
])('%s', (_, image, width, height, pixels) => {
  const small = resized(image, width, height);
  expect([small.width, small.height]).toEqual([width, height]);
  expect([...small.pixels]).toEqual(pixels);
});

test('fine stripes become gray, and channels stay apart', () => {
  const pixels = Uint8Array.from({ length: 64 * 64 * 3 }, (_, at) => (at % 3 === 0 ? 255 * ((at / 3) % 2) : at % 3));
  const small = resized({ width: 64, height: 64, channels: 3, pixels }, 4, 4);
  for (let at = 0; at < small.pixels.length; at += 3) {
    expect(Math.abs(small.pixels[at]! - 127.5)).toBeLessThan(3);
    expect([...small.pixels.subarray(at + 1, at + 3)]).toEqual([1, 2]);
  }
});

test('an image of the right size is unchanged', () => {
  const image = gray(2, 1, 2, 3, 4);
  expect(resized(image, 2, 2)).toBe(image);
});

/** The digests of stored runs include resized images, so these hashes must never change. */
test.each([
  [500, 375, 3, 64, '79e3eeca837c687c'],
  [128, 128, 3, 64, 'eba00f638f16815a'],
  [1400, 700, 3, 20, 'b611e27ac48ee56b'],
  [333, 517, 1, 224, 'e10a3c4a989e612e'],
  [20, 30, 1, 64, '4a96e049c3826db9'],
] as const)(
  '%i x %i x %i resized to %i has the same bytes in every build',
  async (width, height, channels, side, hash) => {
    const pixels = new Uint8Array(width * height * channels).map((_, at) => Math.imul(at, at) >>> 7);
    for (const build of ['avx512', 'avx2', 'wasm'] as const) {
      const small = await withBuild(build, () => resized({ width, height, channels, pixels }, side, side));
      expect(createHash('sha256').update(small.pixels).digest('hex').slice(0, 16)).toBe(hash);
    }
  },
);
