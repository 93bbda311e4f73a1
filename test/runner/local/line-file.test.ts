import { mkdtemp, readFile, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { LineFile, MAX_WAITING_BYTES } from '../../../runner/local/line-file.ts';
import { until } from '../../end-to-end/built-murmur.ts';
import { onSmallDisk } from '../../support/small-disk.ts';

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-lines-'));
});
afterAll(() => rm(folder, { recursive: true }));

const neverHeard = (error: Error) => {
  throw error;
};

test('lines are in the file in their order once it is closed', async () => {
  const file = new LineFile(join(folder, 'lines'), neverHeard);
  const lines = Array.from({ length: 1000 }, (_, line) => `${line}`);
  for (const line of lines) {
    file.append(line);
    if (line.endsWith('99')) await new Promise(setImmediate);
  }
  expect(await file.close()).toBeNull();
  expect(await readFile(file.path, 'utf8')).toBe(`${lines.join('\n')}\n`);
});

if (process.platform === 'linux')
  test('a disk that takes nothing is told, and closes with why', async () => {
    const path = join(folder, 'full');
    await symlink('/dev/full', path);
    const heard: unknown[] = [];
    const file = new LineFile(path, ({ code }) => heard.push(code));
    file.append('one');
    file.append('x'.repeat(MAX_WAITING_BYTES));
    expect(await file.close()).toMatchObject({ code: 'ENOSPC' });
    expect(new Set(heard)).toEqual(new Set(['ENOSPC']));
  });

test('a disk that is full keeps whole lines, and has the rest once there is room', { tags: 'root' }, async ({
  skip,
}) => {
  const line = 'x'.repeat(999);
  await onSmallDisk(skip, 64 << 10, async (disk) => {
    const filler = await disk.fill(8000);
    let hear = (_: unknown) => {};
    const heard = new Promise((resolve) => {
      hear = resolve;
    });
    const file = new LineFile(join(disk.path, 'lines'), hear);
    for (let count = 0; count < 20; count++) file.append(line);
    await heard;
    const kept = await readFile(file.path, 'utf8');
    expect(kept.length).toBeGreaterThan(0);
    expect(kept.length % 1000).toBe(0);
    expect(kept.length).toBeLessThan(20_000);
    await rm(filler);
    await until(async () => {
      file.retry();
      return (await readFile(file.path, 'utf8')).length === 20_000;
    });
    file.append(line);
    expect(await file.close()).toBeNull();
    expect(await readFile(file.path, 'utf8')).toBe(`${line}\n`.repeat(21));
  });
});
