import { expect, test } from 'vitest';
import { loadDataset } from '../../../../trainer/data/load.ts';
import { failureOf } from '../../../support/failures.ts';
import { memoryDisk } from '../../../support/memory-disk.ts';
import { npyBytes } from './npy-bytes.ts';
import { npzBytes } from './npz-bytes.ts';

const open = (arrays: Record<string, Uint8Array>) =>
  loadDataset({ kind: 'arrays', path: '/data', train: null, test: null }, 1, {
    disk: memoryDisk({ 'set.npz': npzBytes(arrays) }),
    cacheFolder: '',
  });
const zeros = (type: string, shape: number[], bytes = 0) => npyBytes(type, shape, new Uint8Array(bytes));
const x = zeros('<f4', [10, 2], 80);
const y = npyBytes('|u1', [10], Uint8Array.of(0, 1, 0, 1, 0, 1, 0, 1, 0, 1));

test('unused arrays may have types that cannot be read', async () => {
  const records = Buffer.from(
    Buffer.from(zeros('ABCDEFGHIJ', [1]))
      .toString('latin1')
      .replace("'ABCDEFGHIJ'", "[('a', 'f')]"),
    'latin1',
  );
  const dataset = await open({ x, y, meta: zeros('|O', []), dates: zeros('<M8[s]', [1], 8), records });
  expect(dataset).toMatchObject({ sampleShape: [2], outputShape: [2], train: { count: 8 } });
  expect(dataset.notes).toContain('ignored arrays: meta, dates, records');
});

const MANY = 2_000_000;
test.each<[string, Record<string, Uint8Array>, string]>([
  ['labels that are objects', { x, y: zeros('|O', [10]) }, "dtype 'object' is not supported"],
  ['labels of a gigabyte', { x, y: zeros('|S1000000000', [10]) }, 'strings of 1000000000 bytes'],
  ['labels of no bytes', { x, y: zeros('|S0', [10]) }, 'strings of 0 bytes'],
  ['empty samples', { x: zeros('|u1', [9e7, 0]), y: zeros('|S1', [9e7]) }, 'has empty samples'],
  [
    'a shape without data',
    { x: zeros('<f4', [4e9, 2]), y: zeros('|u1', [4e9]) },
    'holds 0 values, but its shape needs 8000000000',
  ],
  [
    'millions of constant rows',
    { x: zeros('|u1', [MANY], MANY), y: zeros('|S1', [MANY], MANY) },
    'too large for a compressed file',
  ],
  ['very wide targets', { x, y: zeros('|u1', [10, 70_000], 700_000) }, '70000 values for each sample'],
  ['samples that are strings', { x: zeros('|S2', [10], 20), y }, 'x holds strings'],
])('refuses %s from the header alone', async (_, arrays, problem) => {
  expect((await failureOf(() => open(arrays), 'DATA_CORRUPT')).message).toContain(problem);
});

test('refuses a file with too many arrays, and names the file and the limit', async () => {
  const others = Object.fromEntries(Array.from({ length: 255 }, (_, index) => [`a${index}`, y]));
  const { message } = await failureOf(() => open({ ...others, x, y }), 'DATA_CORRUPT');
  expect(message).toMatch(/set\.npz.*limit of 256 arrays/);
});
