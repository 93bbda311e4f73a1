/** @module-tag slow */
import { readdir, readFile } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { expect, test } from 'vitest';
import { Workplace } from '../end-to-end/workplace.ts';

const workplace = new Workplace();
const SHARDS = ['0', '1'];

/** Returns the files that the reference lists for this mode, with K replaced by each shard. */
async function documentedFiles(mode: string): Promise<string[]> {
  const page = await readFile(new URL('../../docs/reference/files.md', import.meta.url), 'utf8');
  const section = page.split('## Run files')[1]!.split('## ')[0]!;
  return [...section.matchAll(/^\| `(.+?)` \| (.+?) \|/gm)]
    .filter(([, , runs]) => ['all', 'on this machine', 'built-in trainer', mode].includes(runs!))
    .flatMap(([, name]) => (name!.includes('K') ? SHARDS.map((shard) => name!.replace('K', shard)) : [name!]));
}

test.each(['real', 'simulated'])(
  'a %s run writes exactly the files that docs/reference/files.md lists',
  async (mode) => {
    const flags = ['--peers', `${SHARDS.length}`, '--mode', mode, '--set', 'limits.samples=3000', '--out', mode];
    await workplace.run('run', 'small.mjs', ...flags);
    const [run] = await readdir(workplace.path(mode));
    const folder = join(workplace.path(mode), run!);
    const written = (await readdir(folder, { recursive: true, withFileTypes: true }))
      .filter((entry) => entry.isFile())
      .map((entry) => relative(folder, join(entry.parentPath, entry.name)).replace(/(?<=tfevents\.).*/, '*'));
    expect(written.sort()).toEqual((await documentedFiles(mode)).sort());
  },
);
