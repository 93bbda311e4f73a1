import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { nodeDisk } from '../../../../src/system/disk.ts';
import type { DataSpec } from '../../../../trainer/data/data-source.ts';
import type { Dataset, Split } from '../../../../trainer/data/dataset.ts';
import { loadDataset } from '../../../../trainer/data/load.ts';
import { tokenizerOf } from '../../../../trainer/data/text/tokens.ts';

/** Writes files into a new folder, which is deleted after the test. */
export async function write(files: Readonly<Record<string, string | Uint8Array>>): Promise<string> {
  const place = await mkdtemp(join(tmpdir(), 'murmur-text-'));
  onTestFinished(() => rm(place, { recursive: true }));
  for (const [name, content] of Object.entries(files)) {
    await mkdir(dirname(join(place, name)), { recursive: true });
    await writeFile(join(place, name), content);
  }
  return place;
}

export function load(path: string, fields: Partial<DataSpec> = {}): Promise<Dataset> {
  return loadDataset({ kind: 'text', path, train: null, test: null, ...fields }, 1, {
    disk: nodeDisk,
    cacheFolder: '',
  });
}

/** Returns a function that decodes the inputs and the targets of a sample. */
export function decoderOf({ preparation, sampleShape }: Dataset) {
  if (preparation?.input.kind !== 'text') return expect.fail('is no text');
  const { decode } = tokenizerOf(preparation.input.tokens);
  const inputs = new Float32Array(sampleShape[0]!);
  const targets = new Float32Array(sampleShape[0]!);
  return (split: Split, index: number, draw?: number): [string, string] => {
    split.read(index, inputs, 0, draw);
    split.readTargets!(index, targets, 0, draw);
    return [decode(inputs), decode(targets)];
  };
}
