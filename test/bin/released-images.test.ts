import { writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { encode } from 'fast-png';
import { expect, test } from 'vitest';
import { Workplace } from '../end-to-end/workplace.ts';
import { murmurInProcess } from './in-process.ts';

/** Trained on 10-bit images of two pixels, of which the left or the right one is white and the other transparent. */
const model = fileURLToPath(new URL('../released/mur-image-options/0.mur', import.meta.url));
const workplace = new Workplace();
const murmur = (...args: string[]) => murmurInProcess(args, workplace.folder);

test.each([
  ['left', [1023, 65_535, 0, 0]],
  ['right', [0, 0, 1023, 65_535]],
])('a stored bit depth and background apply at inference: %s', async (side, samples) => {
  const image = workplace.path(`${side}.png`);
  await writeFile(image, encode({ width: 2, height: 1, channels: 2, depth: 16, data: Uint16Array.from(samples) }));
  const { stdout } = await murmur('predict', model, image, '--json');
  const [prediction] = JSON.parse(stdout).predictions;
  expect(prediction.class).toBe(side);
  expect(prediction.certainty).toBeGreaterThan(0.99);
});
