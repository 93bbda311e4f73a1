import { readFile } from 'node:fs/promises';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { imageDecoder } from '../../../../trainer/data/images/decode.ts';
import { MAX_PIXELS } from '../../../../trainer/data/images/image.ts';
import { pngBytes } from './png-bytes.ts';

const decode = await imageDecoder();
const fixture = (name: string) => readFile(new URL(name, import.meta.url));

/** Returns an EXIF block that holds only the orientation. */
const exif = (orientation: number) => [
  ...[0x4d, 0x4d, 0, 42, 0, 0, 0, 8],
  ...[0, 1, 1, 0x12, 0, 3, 0, 0, 0, 1, 0, orientation, 0, 0],
];

describe('PNG', () => {
  const one = { width: 1, height: 1 };
  test.each([
    ['gray', { width: 3, height: 1, depth: 8, type: 0 }, [[0, 7, 255]], {}, 1, [0, 7, 255]],
    ['in 16 bits', { width: 2, height: 1, depth: 16, type: 0 }, [[7, 7, 255, 255]], {}, 1, [7, 255]],
    ['in color', { ...one, depth: 8, type: 2 }, [[1, 2, 3]], {}, 3, [1, 2, 3]],
    [
      'black and white',
      { width: 3, height: 1, depth: 1, type: 0 },
      [[0b0100_0000]],
      {},
      3,
      [0, 0, 0, 255, 255, 255, 0, 0, 0],
    ],
    [
      'with a palette',
      { width: 2, height: 1, depth: 4, type: 3 },
      [[0x10]],
      { PLTE: [1, 2, 3, 4, 5, 6] },
      3,
      [4, 5, 6, 1, 2, 3],
    ],
    ['half clear, as on white', { ...one, depth: 8, type: 6 }, [[0, 51, 255, 51]], {}, 3, [204, 214, 255]],
    ['gray and clear', { width: 2, height: 1, depth: 8, type: 4 }, [[0, 0, 9, 255]], {}, 1, [255, 9]],
    ['with one clear shade', { width: 2, height: 1, depth: 8, type: 0 }, [[5, 6]], { tRNS: [0, 5] }, 1, [255, 6]],
    [
      'with clear colors of its palette',
      { width: 2, height: 1, depth: 8, type: 3 },
      [[0, 1]],
      { PLTE: [1, 2, 3, 4, 5, 6], tRNS: [0] },
      3,
      [255, 255, 255, 4, 5, 6],
    ],
  ] as const)('%s', (_, layout, rows, chunks, channels, pixels) => {
    const { width, height } = layout;
    expect(decode(pngBytes(layout, rows, chunks))).toMatchObject({ width, height, channels });
    expect([...decode(pngBytes(layout, rows, chunks)).pixels]).toEqual(pixels);
  });

  test('ignores metadata chunks and trailing bytes', () => {
    const layout = { width: 1, height: 1, depth: 8, type: 0 };
    const file = pngBytes(layout, [[9]], { iCCP: [1, 2, 3], tEXt: [255] });
    expect([...decode(Buffer.concat([file, Buffer.alloc(100)])).pixels]).toEqual([9]);
  });

  test('stops decompression bombs', () => {
    const layout = { width: 1, height: 1, depth: 8, type: 0 };
    expect(() => decode(pngBytes(layout, [new Array(10_000).fill(0)]))).toThrow('damaged');
    expect(() => decode(pngBytes({ ...layout, width: MAX_PIXELS + 1 }, [[0]]))).toThrow(
      `must have 1 to ${MAX_PIXELS} pixels`,
    );
  });
});

describe('JPEG', () => {
  const near = (pixels: Uint8Array, ...color: number[]) =>
    color.forEach((value, channel) => {
      expect(Math.abs(pixels[channel]! - value)).toBeLessThan(5);
    });

  test.each(['red-blue.jpg', 'progressive.jpg'])('%s', async (name) => {
    const { width, height, channels, pixels } = decode(await fixture(name));
    expect([width, height, channels]).toEqual([16, 8, 3]);
    near(pixels, 255, 0, 0);
    near(pixels.subarray(-3), 0, 0, 255);
  });

  test('applies the EXIF orientation', async () => {
    const file = await fixture('red-blue.jpg');
    const block = Buffer.from([...Buffer.from('Exif\0\0'), ...exif(8)]);
    const held = Buffer.concat([
      file.subarray(0, 2),
      Buffer.from([0xff, 0xe1, 0, block.length + 2]),
      block,
      file.subarray(2),
    ]);
    const { width, height, pixels } = decode(held);
    expect([width, height]).toEqual([8, 16]);
    // After a quarter turn to the left, the right end is at the top.
    near(pixels, 0, 0, 255);
    near(pixels.subarray(-3), 255, 0, 0);
  });

  test('still decodes after damaged files', async () => {
    const file = await fixture('red-blue.jpg');
    for (let length = 2; length < file.length; length += 20) {
      expect(() => decode(file.subarray(0, length))).toThrow('damaged, truncated');
    }
    expect(() => decode(file.subarray(0, 2))).toThrow('damaged');
    expect(decode(file).width).toBe(16);
  });
});

test.each([
  ['', 'is empty'],
  ['GIF89a', 'is a GIF file'],
  ['<html>', 'is not a PNG, JPEG, WebP or BMP image'],
])('%o %s', (content, problem) => {
  expect(() => decode(Buffer.from(content))).toThrow(problem);
});

test('all eight EXIF orientations are applied', () => {
  // The upright image has the rows [1, 2], [3, 4] and [5, 6].
  const seen = [1, 2, 3, 4, 5, 6];
  const stored = [
    [
      [1, 2],
      [3, 4],
      [5, 6],
    ],
    [
      [2, 1],
      [4, 3],
      [6, 5],
    ],
    [
      [6, 5],
      [4, 3],
      [2, 1],
    ],
    [
      [5, 6],
      [3, 4],
      [1, 2],
    ],
    [
      [1, 3, 5],
      [2, 4, 6],
    ],
    [
      [2, 4, 6],
      [1, 3, 5],
    ],
    [
      [6, 4, 2],
      [5, 3, 1],
    ],
    [
      [5, 3, 1],
      [6, 4, 2],
    ],
  ];
  stored.forEach((rows, at) => {
    const layout = { width: rows[0]!.length, height: rows.length, depth: 8, type: 0 };
    const image = decode(pngBytes(layout, rows, { eXIf: exif(at + 1) }));
    expect([image.width, image.height, ...image.pixels]).toEqual([2, 3, ...seen]);
  });
});

test('damaged files give an image or an error with a message', async () => {
  const files = [
    await fixture('red-blue.jpg'),
    pngBytes({ width: 2, height: 2, depth: 8, type: 2 }, [
      [1, 2, 3, 4, 5, 6],
      [6, 5, 4, 3, 2, 1],
    ]),
  ];
  await fc.assert(
    fc.property(fc.constantFrom(...files), fc.nat(), fc.nat(255), fc.nat(), (file, at, value, end) => {
      const damaged = Uint8Array.from(file).with(at % file.length, value);
      let image: ReturnType<typeof decode>;
      try {
        image = decode(end % 3 === 0 ? damaged.subarray(0, end % file.length) : damaged);
      } catch (error) {
        expect((error as Error).message).toMatch(/\w+ \w+/);
        return;
      }
      expect(image.pixels.length).toBe(image.width * image.height * image.channels);
    }),
  );
});
