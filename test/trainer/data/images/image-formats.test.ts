import { readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { imageDecoder } from '../../../../trainer/data/images/decode.ts';
import { BMP, LOSSLESS_WEBP, LOSSY_WEBP } from './image-files.ts';

const decode = await imageDecoder();
const fixture = (name: string) => readFileSync(new URL(name, import.meta.url));
const spliced = (file: Buffer, at: number, removed: number, ...added: number[]) =>
  Buffer.concat([file.subarray(0, at), Buffer.from(added), file.subarray(at + removed)]);
const marker = (file: Buffer, code: number) => file.indexOf(Buffer.of(0xff, code));

describe('JPEG', () => {
  const cmyk = fixture('cmyk.jpg');
  test.each([
    ['CMYK', cmyk],
    ['CMYK without an Adobe segment', spliced(cmyk, marker(cmyk, 0xee), 16)],
    ['YCCK', fixture('ycck.jpg')],
  ])('%s has the colors that Pillow gives', (_, file) => {
    const { channels, pixels } = decode(file);
    const corners = [...pixels.subarray(0, 3), ...pixels.subarray(-3)];
    const errors = [255, 0, 0, 0, 0, 255].map((expected, at) => Math.abs(corners[at]! - expected));
    expect(channels).toBe(3);
    expect(Math.max(...errors)).toBeLessThanOrEqual(3);
  });

  describe.each(['red-blue.jpg', 'progressive.jpg'])('%s gives the same pixels', (name) => {
    const file = fixture(name);
    test.each([
      ['with stray bytes between segments', spliced(file, marker(file, 0xdb), 0, 1, 2, 3)],
      ['with stray bytes before the end marker', spliced(file, file.length - 2, 0, ...Array(40).fill(7))],
      ['without the end marker', file.subarray(0, -2)],
      ['with zeros in place of the end marker', spliced(file, file.length - 2, 2, ...Array(40).fill(0))],
      ['with an unknown JFIF version', spliced(file, 11, 1, 9)],
    ])('%s', (_, damaged) => {
      expect(decode(damaged)).toEqual(decode(file));
    });
  });

  test('a file that lacks part of its compressed data is refused', () => {
    expect(() => decode(fixture('red-blue.jpg').subarray(0, -8))).toThrow('truncated');
    expect(() => decode(cmyk.subarray(0, -8))).toThrow('truncated');
  });

  test('a fatal error gives neither a black image nor the previous one', () => {
    const file = fixture('progressive.jpg');
    expect(decode(file).width).toBe(16);
    // The first scan refers to a Huffman table that does not exist.
    expect(() => decode(spliced(file, marker(file, 0xda) + 6, 1, 0x33))).toThrow('damaged');
  });

  test('thousands of broken files do not break the decoder', () => {
    const file = fixture('red-blue.jpg');
    const expected = decode(file);
    for (let count = 0; count < 3000; count++) expect(() => decode(file.subarray(0, -8))).toThrow();
    expect(decode(file)).toEqual(expected);
  });

  test.each(['cmyk.jpg', 'red-blue.jpg'])('%s is refused if it claims far more pixels than it holds', (name) => {
    const file = fixture(name);
    expect(() => decode(spliced(file, marker(file, 0xc0) + 5, 4, 8, 0, 8, 0))).toThrow('damaged');
  });
});

test.each([
  ['lossless WebP with transparency', LOSSLESS_WEBP, [200, 10, 30, 255, 255, 255]],
  ['lossy WebP', LOSSY_WEBP, [126, 45, 54, 56, 0, 0]],
  ['BMP', BMP, [200, 10, 30, 0, 0, 0]],
])('%s has the pixels that Pillow gives', (_, file, pixels) => {
  expect(decode(file)).toMatchObject({ width: 2, height: 1, channels: 3, pixels: Uint8Array.from(pixels) });
});

test.each([
  ['WebP', spliced(LOSSLESS_WEBP, 21, 4, 0xff, 0xff, 0xff, 0x0f)],
  ['BMP', spliced(BMP, 18, 8, 0, 0, 1, 0, 0, 0, 1, 0)],
])('a %s file that claims too many pixels is refused before decoding', (_, file) => {
  expect(() => decode(file)).toThrow('but an image must have 1 to');
});

test.each([
  ['a TIFF', 'II*\0'],
  ['a HEIC', '\0\0\0\x18ftypheic'],
  ['an AVIF', '\0\0\0\x1cftypavif'],
  ['an animated WebP', 'RIFF\0\0\0\0WEBPANIM\0\0\0\0'],
])('%s file is named', (format, head) => {
  expect(() => decode(Buffer.from(head, 'latin1'))).toThrow(`is ${format} file`);
});

test('a damaged file gives a complete image or a descriptive error', async () => {
  const files = fc.constantFrom(LOSSLESS_WEBP, LOSSY_WEBP, BMP, fixture('cmyk.jpg'));
  const outcome = (file: Uint8Array) => {
    try {
      const { width, height, channels, pixels } = decode(file);
      return pixels.length === width * height * channels ? 'is whole' : 'wrong size';
    } catch (error) {
      return (error as Error).message;
    }
  };
  const property = fc.property(files, fc.nat(), fc.nat(255), (file, at, value) => {
    expect(outcome(Uint8Array.from(file).with(at % file.length, value))).toMatch(/^(is|says) /);
  });
  await fc.assert(property, { numRuns: 400, seed: 1 });
});
