import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Dataset, Split } from '../../trainer/data/dataset.ts';
import { idxBytes } from '../trainer/data/idx-bytes.ts';

/** Writes generated digits as the four files that MNIST comes as. */
export async function writeDigits(folder: string, { train, test }: Dataset): Promise<void> {
  await mkdir(folder, { recursive: true });
  for (const [name, split] of [['train', train] as const, ['t10k', test] as const]) {
    await writeFile(join(folder, `${name}-images-idx3-ubyte`), idxBytes([split.count, 28, 28], pixelsOf(split)));
    await writeFile(join(folder, `${name}-labels-idx1-ubyte`), idxBytes([split.count], Uint8Array.from(split.labels!)));
  }
}

export function pixelsOf(split: Split): Uint8Array {
  const pixels = new Float32Array(784 * split.count);
  for (let index = 0; index < split.count; index++) split.read(index, pixels, 784 * index);
  return Uint8Array.from(pixels, (value) => Math.round(255 * value));
}
