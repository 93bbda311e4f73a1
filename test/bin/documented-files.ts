import { readdir, readFile } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { expect } from 'vitest';

/** Expects a run's folder to hold exactly the files that docs/reference/files.md lists for its mode. */
export async function expectDocumentedFiles(folder: string, mode: string, peers: number): Promise<void> {
  const page = await readFile(new URL('../../docs/reference/files.md', import.meta.url), 'utf8');
  const section = page.split('## Run files')[1]!.split('## ')[0]!;
  const shards = Array.from({ length: peers }, (_, shard) => `${shard}`);
  const documented = [...section.matchAll(/^\| `(.+?)` \| (.+?) \|/gm)]
    .filter(([, , runs]) => ['all', 'on this machine', 'built-in trainer', mode].includes(runs!))
    .flatMap(([, name]) => (name!.includes('K') ? shards.map((shard) => name!.replace('K', shard)) : [name!]));
  const written = (await readdir(folder, { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile())
    .map((entry) => relative(folder, join(entry.parentPath, entry.name)).replace(/(?<=tfevents\.).*/, '*'));
  expect(written.sort()).toEqual(documented.sort());
}
