import { expect, it } from 'vitest';
import { whiteLevel } from '../../../../trainer/data/images/pixel-range.ts';
import { failureOf } from '../../../support/failures.ts';

const images = (file: string, ...pixels: number[]) => ({
  file,
  pixels: [Uint8Array.from(pixels), new Uint8Array(4)],
});
const levelOf = async (train: number[], test = train) => whiteLevel(images('train', ...train), images('test', ...test));

it('is 255, or 1 for binary images', async () => {
  expect(await levelOf([0, 255, 3])).toBe(255);
  expect(await levelOf([0, 64], [200])).toBe(255);
  expect(await levelOf([0, 1, 1], [1])).toBe(1);
});

it.each([
  ['all black', [0], [0], { file: 'train', problem: 'every pixel is 0' }],
  ['of 16 levels', [0, 15, 7], [15], { file: 'train', hint: expect.stringContaining('255 / 15') }],
  [
    'of 0 and 1 in testing alone',
    [0, 255],
    [0, 1],
    { file: 'test', problem: expect.stringContaining('a different range') },
  ],
])('refuses images that are %s', async (_, train, test, failure) => {
  const error = await failureOf(levelOf(train, test), 'DATA_CORRUPT');
  expect(error.failure).toMatchObject({ field: 'pixels', ...failure });
});
