/** @module-tag slow */
import { spawnSync } from 'node:child_process';
import { mkdir, readdir, readFile, rm, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import { builtModule } from '../end-to-end/built-murmur.ts';
import { noisyLoop } from '../end-to-end/noisy-loop.ts';
import { Workplace } from '../end-to-end/workplace.ts';

const workplace = new Workplace();
const cacheFolder = () => workplace.path('cache/murmuration/compiled');
const cacheFiles = async () => (await readdir(cacheFolder())).map((name) => join(cacheFolder(), name));
const contents = async () => Promise.all((await cacheFiles()).map((file) => readFile(file)));

beforeEach(async () => {
  await rm(workplace.path('cache'), { recursive: true, force: true });
  await workplace.write('loop.mjs', `${noisyLoop({ condition: 'swarm.steps < 5' })}console.log(swarm.steps);`);
});

describe.each([
  ['a command', [builtModule, 'list']],
  ['a sidecar', ['loop.mjs']],
])('the code cache of %s', (_, args) => {
  function run(): string {
    const env = { ...process.env, XDG_CACHE_HOME: workplace.path('cache') };
    const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: workplace.folder, env });
    expect(status, `${stderr}`).toBe(0);
    return `${stdout}`.split('\n').at(-2)!;
  }

  test('replaces that of old builds, is reused, and does no harm if it is corrupt, stale or unwritable', async () => {
    const old = join(cacheFolder(), 'old');
    await mkdir(cacheFolder(), { recursive: true });
    await writeFile(old, '');
    await utimes(old, 0, 0);
    const expected = run();
    const [files, saved] = [await cacheFiles(), await contents()];
    expect(files).not.toContain(old);
    expect(files.length).toBeGreaterThan(5);
    expect(run()).toBe(expected);
    expect(await contents()).toEqual(saved);

    const corrupt = saved.map((bytes) => Buffer.from(bytes).fill(0, bytes.length >> 1));
    for (const [index, file] of files.entries()) await writeFile(file, corrupt[index]!);
    expect(run()).toBe(expected);
    expect((await contents()).filter((bytes, index) => bytes.equals(corrupt[index]!))).toEqual([]);

    // Each file holds the valid code of another module.
    for (const [index, file] of files.entries()) await writeFile(file, saved.at(index - 1)!);
    expect(run()).toBe(expected);

    // Unlike a read-only folder, a file in its place also stops root.
    await rm(cacheFolder(), { recursive: true });
    await writeFile(cacheFolder(), '');
    expect(run()).toBe(expected);
  });
});
