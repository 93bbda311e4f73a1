import { cp, mkdir, readdir } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const CHECKOUT = fileURLToPath(new URL('../..', import.meta.url));

const SOURCE_FOLDERS = [
  'api',
  'bin',
  'loop',
  'peer',
  'protocols',
  'python',
  'runner',
  'scenarios',
  'scripts',
  'src',
  'test',
  'trainer',
];

/** Copies what a build needs. Building in the checkout would replace the files that other tests are running. */
export async function copySources(target: string): Promise<void> {
  await mkdir(target);
  const filter = (path: string) => !/^(\.git|\.venv|\..*_cache|__pycache__)$/.test(basename(path));
  for (const entry of await readdir(CHECKOUT, { withFileTypes: true })) {
    if (entry.isFile() || SOURCE_FOLDERS.includes(entry.name))
      await cp(join(CHECKOUT, entry.name), join(target, entry.name), { recursive: true, filter });
  }
}
