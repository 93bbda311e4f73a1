import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { encode } from 'fast-png';
import type { Dataset } from '../../trainer/data/dataset.ts';
import { pixelsOf } from './digits-folder.ts';

/** Writes generated digits as PNG files, with a folder for each class. */
export async function writeImages(folder: string, { train, test }: Dataset): Promise<void> {
  for (const [name, split] of [['train', train] as const, ['test', test] as const]) {
    const pixels = pixelsOf(split);
    for (let index = 0; index < split.count; index++) {
      const place = join(folder, name, String(split.labels![index]));
      await mkdir(place, { recursive: true });
      const data = pixels.subarray(index * 784, (index + 1) * 784);
      const file = join(place, `${String(index).padStart(5, '0')}.png`);
      await writeFile(file, encode({ width: 28, height: 28, channels: 1, data }));
    }
  }
}
