import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { datasetPath } from '../../../../benchmarks/local-datasets.ts';
import { readCifar } from '../../../../trainer/data/builtin/cifar.ts';
import { MAX_BATCH_BYTES, RECORD_BYTES } from '../../../../trainer/data/builtin/cifar10.ts';
import { sampleSize } from '../../../../trainer/data/dataset.ts';
import { memoryDisk } from '../../../support/memory-disk.ts';
import { openData } from '../../../support/open-data.ts';

const packed = datasetPath('cifar10');
const trainFiles = [1, 2, 3, 4, 5].map((number) => `data_batch_${number}.bin`);
const all = { train: null, test: null };

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-cifar10-'));
});
afterEach(() => rm(folder, { recursive: true }));

/** Records with these labels; every byte of a plane holds `10 * label + plane`, its first byte 255. */
function records(...labels: number[]): Uint8Array {
  const bytes = new Uint8Array(labels.length * RECORD_BYTES);
  labels.forEach((label, at) => {
    const record = bytes.subarray(at * RECORD_BYTES, (at + 1) * RECORD_BYTES);
    record[0] = label;
    for (let plane = 0; plane < 3; plane++) {
      record.fill(10 * label + plane, 1 + plane * 1024, 1 + (plane + 1) * 1024);
      record[1 + plane * 1024] = 255;
    }
  });
  return bytes;
}

async function writeAll(): Promise<void> {
  for (const [at, file] of trainFiles.entries()) await writeFile(join(folder, file), records(at, 9 - at));
  await writeFile(join(folder, 'test_batch.bin'), records(7, 8, 9));
}

function failing(failure: object) {
  return expect.objectContaining({ failure: expect.objectContaining(failure) });
}

describe('CIFAR-10', () => {
  it('reads all files, in their order', async () => {
    await writeAll();
    const dataset = await openData('cifar10', folder, all);
    expect(dataset).toMatchObject({ name: 'cifar10', sampleShape: [32, 32, 3], outputShape: [10] });
    expect([...dataset.train.labels!]).toEqual([0, 9, 1, 8, 2, 7, 3, 6, 4, 5]);
    expect([...dataset.test.labels!]).toEqual([7, 8, 9]);
  });

  it('converts to channels-last and normalizes each channel', async () => {
    await writeAll();
    const { train } = await openData('cifar10', folder, all);
    const row = new Float32Array(3074).fill(-100);
    train.read(3, row, 1);
    const [mean, deviation] = [
      [0.4914, 0.4822, 0.4465],
      [0.247, 0.2435, 0.2616],
    ] as const;
    for (let pixel = 0; pixel < 1024; pixel++) {
      for (let channel = 0; channel < 3; channel++) {
        const share = (pixel === 0 ? 255 : 80 + channel) / 255;
        const expected = (share - mean[channel]!) / deviation[channel]!;
        expect(Math.abs(row[1 + 3 * pixel + channel]! - expected)).toBeLessThan(1e-6);
      }
    }
    expect([row[0], sampleSize({ sampleShape: [32, 32, 3] } as never)]).toEqual([-100, 3072]);
  });

  it('needs only the files that hold as many samples as requested', async () => {
    await writeAll();
    for (const file of trainFiles.slice(2)) await rm(join(folder, file));
    const { train } = await openData('cifar10', folder, { train: 4, test: null });
    expect([...train.labels!]).toEqual([0, 9, 1, 8]);
  });

  it('takes the requested samples evenly from sorted files', async () => {
    for (const [at, file] of trainFiles.entries()) await writeFile(join(folder, file), records(at, at, at));
    await writeFile(join(folder, 'test_batch.bin'), records(7, 7, 8, 8));
    const { train, test } = await openData('cifar10', folder, { train: 5, test: 2 });
    expect([...train.labels!, ...test.labels!]).toEqual([0, 1, 2, 3, 4, 7, 8]);
  });

  it('takes the first samples of the published files, which are shuffled', async () => {
    const bytes = records(3, 1, 4, 5, 9, 2);
    const published = [
      { name: 'a.bin', bytes: bytes.length, sha256: createHash('sha256').update(bytes).digest('hex') },
    ];
    const form = {
      name: 'a',
      classes: 10,
      labels: 1,
      train: ['a', 'b'],
      test: ['a'],
      published,
      maxBytes: 1e5,
      hint: '',
    };
    const found = { folder: '/data', set: '', files: new Map(['a', 'b'].map((part) => [part, `/data/${part}.bin`])) };
    const disk = memoryDisk({ 'a.bin': bytes, 'b.bin': 'not read' });
    expect([...(await readCifar(disk, form, found, { train: 3, test: 1 })).train.labels!]).toEqual([3, 1, 4]);
  });

  it('refuses to take more samples than there are', async () => {
    await writeAll();
    const asked = openData('cifar10', folder, { train: 11, test: null });
    await expect(asked).rejects.toEqual(failing({ code: 'CONFIG_INVALID', field: 'data.train' }));
  });

  it('names a missing file, and reports if it only needs unpacking', async () => {
    await writeAll();
    const path = join(folder, 'data_batch_4.bin');
    await rm(path);
    const missing = { code: 'DATA_MISSING', field: 'data.path', path };
    const toGive = expect.stringContaining('set data.path (or --data) to');
    await expect(openData('cifar10', folder, all)).rejects.toEqual(failing({ ...missing, hint: toGive }));
    await writeFile(`${path}.xz`, 'packed');
    const toUnpack = expect.stringContaining(`unpack ${path}.xz`);
    await expect(openData('cifar10', folder, all)).rejects.toEqual(failing({ ...missing, hint: toUnpack }));
  });

  it.skipIf(!existsSync(join(packed, 'test_batch.bin.xz')) || existsSync(join(packed, 'test_batch.bin')))(
    'says so of files as they are handed round (needs packed cifar10 in MURMUR_DATASETS)',
    { tags: 'datasets' },
    async () => {
      const hint = expect.stringContaining('unpack');
      await expect(openData('cifar10', packed, all)).rejects.toEqual(failing({ code: 'DATA_MISSING', hint }));
    },
  );

  it.each([
    ['size', 'is empty', new Uint8Array(0)],
    ['size', 'ends within a record', records(1, 2).subarray(1)],
    ['size', 'is larger than any published', new Uint8Array(MAX_BATCH_BYTES + RECORD_BYTES)],
    ['label 1', 'has a label beyond the classes', records(9, 10)],
  ])('refuses by its %s a file that %s', async (field, _, content) => {
    await writeAll();
    const file = join(folder, 'data_batch_2.bin');
    await writeFile(file, content);
    await expect(openData('cifar10', folder, all)).rejects.toEqual(failing({ code: 'DATA_CORRUPT', file, field }));
  });
});
