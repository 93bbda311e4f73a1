/** @module-tag slow */
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { murmur } from './murmur.ts';

let folder: string;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-compiled-'));
});

afterAll(() => rm(folder, { recursive: true }));

const listed = () => murmur(['list'], folder, { XDG_CACHE_HOME: folder });

async function keptFiles(): Promise<string[]> {
  const all = await readdir(folder, { recursive: true, withFileTypes: true });
  return all.filter((entry) => entry.isFile()).map(({ parentPath, name }) => join(parentPath, name));
}

test('compiled code is cached for the next start, and recompiled if the cache is corrupted', async () => {
  const first = await listed();
  expect(first.status).toBe(0);
  const kept = await keptFiles();
  expect(kept.length).toBeGreaterThan(5);

  const before = await Promise.all(kept.map((file) => readFile(file)));
  expect(await listed()).toEqual(first);
  expect(await Promise.all(kept.map((file) => readFile(file)))).toEqual(before);

  for (const [i, file] of kept.entries()) await writeFile(file, before[i]!.fill(0, before[i]!.length >> 1));
  expect(await listed()).toEqual(first);
});
