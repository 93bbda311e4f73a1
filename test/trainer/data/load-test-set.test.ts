import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { type Disk, nodeDisk } from '../../../src/system/disk.ts';
import { RECORD_BYTES } from '../../../trainer/data/builtin/cifar10.ts';
import { loadTestSet } from '../../../trainer/data/load.ts';
import { failureOf } from '../../support/failures.ts';
import { idxBytes } from './idx-bytes.ts';

/** A disk with these files in `/data`. */
const diskOf = (files: Readonly<Record<string, Uint8Array>>): Disk => ({
  list: async (folder) => (folder === '/data' ? Object.keys(files).map((name) => ({ name, kind: 'file' })) : null),
  read: async (path) => files[path.replace('/data/', '')] ?? null,
  readNow: (path) => files[path.replace('/data/', '')] ?? null,
  open: async (path) => (path.replace('/data/', '') in files ? Promise.reject(new Error('opens')) : null),
  replace: () => Promise.reject(new Error('writes')),
});
/** White images of class 0. */
const whiteRecords = (count: number) =>
  new Uint8Array(count * RECORD_BYTES).map((_, at) => (at % RECORD_BYTES === 0 ? 0 : 255));
const idx = {
  'train-images-idx3-ubyte': idxBytes([2, 3, 4], new Uint8Array(24).fill(255)),
  'train-labels-idx1-ubyte': idxBytes([2], new Uint8Array(2)),
  't10k-images-idx3-ubyte': idxBytes([5, 3, 4], new Uint8Array(60).fill(255)),
  't10k-labels-idx1-ubyte': idxBytes([5], new Uint8Array(5)),
};

test('the kind of data in a folder is detected from its files', async () => {
  const mnist = await loadTestSet('/data', 1, diskOf(idx), '--data');
  expect([mnist.name, mnist.test.count]).toEqual(['mnist', 5]);
  const records = {
    'data_batch_1.bin': whiteRecords(2),
    'test_batch.bin': whiteRecords(3),
  };
  const cifar10 = await loadTestSet('/data', 1, diskOf(records), '--data');
  expect([cifar10.name, cifar10.test.count]).toEqual(['cifar10', 3]);
});

test('an empty folder is refused with the flag name, and a damaged file with its path', async () => {
  const missing = await failureOf(loadTestSet('/data', 1, diskOf({}), '--data'), 'DATA_MISSING');
  expect(missing.failure).toMatchObject({ field: '--data', path: '/data' });
  const broken = diskOf({ ...idx, 't10k-images-idx3-ubyte': new Uint8Array(9) });
  const { failure } = await failureOf(loadTestSet('/data', 1, broken, '--data'), 'DATA_CORRUPT');
  expect(failure).toMatchObject({ file: '/data/t10k-images-idx3-ubyte' });
});

test('tabular data is refused with a pointer to the commands that support it', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'murmur-rows-'));
  const rows = Array.from({ length: 40 }, (_, i) => `${i % 7}.5,${i % 3}.25,${i % 2 === 0 ? 'red' : 'white'}`);
  await writeFile(join(folder, 'wine.csv'), ['alcohol,ash,class', ...rows].join('\n'));
  const { failure } = await failureOf(loadTestSet(join(folder, 'wine.csv'), 1, nodeDisk, '--data'), 'CONFIG_INVALID');
  expect(failure).toMatchObject({ field: '--data', hint: expect.stringContaining('murmur predict') });
  await rm(folder, { recursive: true });
});
