import { describe, expect, test } from 'vitest';
import { loadDataset } from '../../../../trainer/data/load.ts';
import { memoryDisk } from '../../../support/memory-disk.ts';
import { npyBytes } from './npy-bytes.ts';
import { npzBytes } from './npz-bytes.ts';

const ROWS = 100;

/** Builds an .npz file with a regression target. `edit` may change the samples and targets first. */
function npz(shape: readonly number[], scale: number, edit?: (x: Float32Array, y: Float32Array) => void): Uint8Array {
  const size = shape.reduce((product, side) => product * side, 1);
  const x = Float32Array.from({ length: ROWS * size }, (_, at) => scale * Math.sin(at));
  const y = Float32Array.from({ length: ROWS }, (_, at) => 5 + Math.cos(at));
  edit?.(x, y);
  return npzBytes({ x: npyBytes('<f4', [ROWS, ...shape], x), y: npyBytes('<f4', [ROWS], y) });
}

async function warningsOf(own: Uint8Array, shared: Uint8Array): Promise<readonly string[] | undefined> {
  const data = { kind: 'arrays', path: '/data/own.npz', testPath: '/data/shared.npz', shards: 'own' as const };
  const disk = memoryDisk({ 'own.npz': own, 'shared.npz': shared });
  return (await loadDataset({ ...data, train: null, test: null }, 1, { disk, cacheFolder: '' })).warnings;
}

describe('private arrays', () => {
  test('get no warning if they resemble the shared arrays', async () => {
    expect(await warningsOf(npz([3], 25), npz([3], 20))).toEqual([]);
  });

  test('get a warning with the file, column and row of the most extreme value', async () => {
    const own = npz([3], 20, (x) => {
      x[4 * 3 + 1] = 500;
      x[6 * 3 + 1] = -9999;
    });
    expect(await warningsOf(own, npz([3], 20))).toEqual([
      expect.stringMatching(/^\/data\/own.npz\/x: column 2: 2 of 100 values are more than 6 .* -9999 at row 7 /),
    ]);
  });

  test('get no warning for values that are just as extreme in the shared arrays', async () => {
    const heavyTailed = npz([3], 20, (x) => x.fill(9999, 0, 1));
    expect(await warningsOf(heavyTailed, heavyTailed)).toEqual([]);
  });

  test('are compared with the actual spread of shared data that is not standardized', async () => {
    const own = npz([3], 0.01, (x) => x.fill(0.9, 0, 1));
    expect(await warningsOf(own, npz([3], 0.01))).toEqual([expect.stringContaining('column 1: 1 of 100 values is')]);
  });

  test('are checked as one column if the samples have several dimensions', async () => {
    const own = npz([2, 2], 20, (x) => x.fill(9999, 9, 10));
    expect(await warningsOf(own, npz([2, 2], 20))).toEqual([
      expect.stringMatching(/own.npz\/x: 1 of 400 values is .* 9999 at row 3 /),
    ]);
  });

  test('are refused with the first row whose target is not finite', async () => {
    const own = npz([3], 20, (_, y) => y.fill(Number.NaN, 41, 43));
    await expect(warningsOf(own, npz([3], 20))).rejects.toThrow(/own.npz\/y.* in 2 of 100 rows, first at row 42/);
  });

  test('are refused if they have another unit', async () => {
    await expect(warningsOf(npz([3], 2000), npz([3], 20))).rejects.toThrow(/data.testPath: .*own.npz\/x: column 1/);
  });

  test('get a warning for an extreme regression target', async () => {
    const own = npz([3], 20, (_, y) => y.fill(-1, 0, 1));
    expect(await warningsOf(own, npz([3], 20))).toEqual([expect.stringMatching(/own.npz\/y: .* -1 at row 1 /)]);
  });
});
