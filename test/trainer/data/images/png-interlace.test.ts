import { expect, test } from 'vitest';
import { decodePng } from '../../../../trainer/data/images/decoders/png.ts';
import { pngBytes } from './png-bytes.ts';

/** The pass of each pixel in a tile, as the specification draws it. */
const TILE = ['16462646', '77777777', '56565656', '77777777', '36463646', '77777777', '56565656', '77777777'];
const PALETTE = Array.from({ length: 48 }, (_, at) => (at * 37) % 256);

function image(width: number, height: number, depth: number, type: number) {
  const pixels = Array.from({ length: height }, (_, y) =>
    Array.from({ length: width }, (_, x) => (x * x + 3 * y + x * y) % 2 ** depth),
  );
  const packed = (row: number[]) =>
    row
      .map((value) => value.toString(2).padStart(depth, '0'))
      .join('')
      .match(/.{1,8}/g)!
      .map((bits) => Number.parseInt(bits.padEnd(8, '0'), 2));
  const passes = [...'1234567']
    .flatMap((pass) => pixels.map((row, y) => row.filter((_, x) => TILE[y % 8]![x % 8] === pass)))
    .filter((row) => row.length > 0);
  const file = (rows: number[][], isInterlaced: boolean) =>
    pngBytes({ width, height, depth, type, isInterlaced }, rows.map(packed), type === 3 ? { PLTE: PALETTE } : {});
  return { plain: file(pixels, false), interlaced: file(passes, true), short: file(passes.slice(0, -1), true) };
}

const decoded = (file: Uint8Array) => decodePng(file, {});

test.each([1, 2, 4])('an interlaced image with %i bits has the pixels of a plain one', (depth) => {
  for (const type of [0, 3]) {
    for (const [width, height] of [
      [1, 1],
      [3, 2],
      [2, 90],
      [28, 28],
      [13, 9],
    ] as const) {
      const { plain, interlaced } = image(width, height, depth, type);
      expect(decoded(interlaced)).toEqual(decoded(plain));
    }
  }
});

test('an interlaced image that lacks a row is refused', () => {
  expect(() => decoded(image(28, 28, 1, 0).short)).toThrow('truncated');
});
