import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type Lane, npmScript } from './commands.ts';

/** The build writes this file last. */
const LAST_OUTPUT = 'dist/bin/murmur.js';

/** Builds the package, unless nothing has changed since the last build, as after `npm install`. */
export function buildIfNeeded(): Lane {
  const changedAtMs = (path: string) => statSync(path, { throwIfNoEntry: false })?.ctimeMs ?? 0;
  const { include }: { include: string[] } = JSON.parse(readFileSync('tsconfig.json', 'utf8'));
  // A folder changes when one of its files is deleted.
  const sources = include
    .filter((name) => !name.includes('*'))
    .flatMap((folder) => [
      folder,
      ...readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((name) => join(folder, name)),
    ]);
  const settings = readdirSync('.').filter((name) => /\.(ts|json)$/.test(name));
  const builtAtMs = changedAtMs(LAST_OUTPUT);
  return [...sources, ...settings].every((path) => changedAtMs(path) < builtAtMs) ? [] : [npmScript('build')];
}
