import { expect, test } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import type { Dataset } from '../../../../trainer/data/dataset.ts';
import { augmented } from '../../../../trainer/data/images/augment.ts';
import { pixelDataset } from '../../../../trainer/data/images/pixel-dataset.ts';

const HEIGHT = 10;
const WIDTH = 12;

/** Returns a data set with one image, in which every pixel is different. */
function image(channels: 1 | 3): Dataset {
  const part = {
    file: 'a',
    pixels: Uint8Array.from({ length: HEIGHT * WIDTH * channels }, (_, at) => 255 - Math.floor(at / channels)),
    labels: Int32Array.of(3),
  };
  const shape = channels === 1 ? [HEIGHT, WIDTH] : [HEIGHT, WIDTH, channels];
  return pixelDataset('some', shape, ['a', 'b', 'c', 'd'], part, part);
}

const read = ({ train }: Dataset, channels: number, draw?: number) => {
  const into = new Float32Array(HEIGHT * WIDTH * channels + 2).fill(-9);
  train.read(0, into, 1, draw);
  expect([into[0], into.at(-1)]).toEqual([-9, -9]);
  return into.subarray(1, -1);
};

test.each([1, 3] as const)(
  'an image of %i channels is moved by up to 4 pixels, and turned round only in color',
  (channels) => {
    const dataset = image(channels);
    const varied = augmented(dataset);
    const plain = read(dataset, channels);
    const places = new Map<number, number>();
    for (let at = 0; at < plain.length; at += channels) places.set(plain[at]!, at / channels);
    const seen = new Set<string>();
    const random = seededRandom(1);
    for (let time = 0; time < 3000; time++) {
      const row = read(varied, channels, random.below(2 ** 31) * 2 + (time % 2));
      // The center pixel stays inside the image for every shift.
      const middle = 5 * WIDTH + 6;
      const from = places.get(row[middle * channels]!)!;
      const next = places.get(row[(middle + 1) * channels]!)!;
      const isTurned = next === from - 1;
      const column = isTurned ? WIDTH - 1 - 6 : 6;
      seen.add([isTurned, 5 - Math.floor(from / WIDTH), column - (from % WIDTH)].join());
    }
    const moves = Array.from({ length: 9 }, (_, at) => at - 4);
    const turns = channels === 1 ? [false] : [false, true];
    const all = turns.flatMap((turn) => moves.flatMap((down) => moves.map((right) => [turn, down, right].join())));
    expect([...seen].sort()).toEqual(all.sort());
  },
);

test('the same draw gives the same image, and without a draw the image is unchanged', () => {
  const dataset = image(3);
  const varied = augmented(dataset);
  expect(read(varied, 3, 12_345)).toEqual(read(varied, 3, 12_345));
  expect(read(varied, 3)).toEqual(read(dataset, 3));
  expect(varied.test).toBe(dataset.test);
  expect(varied.train.labels).toEqual(dataset.train.labels);
});
