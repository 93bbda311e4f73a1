/** What a launcher brings to its hosts. */

import { existsSync, lstatSync, readdirSync, readFileSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import ignore, { type Ignore } from 'ignore';
import { detectEncoding } from '../../src/support/decode-text.ts';
import { configError } from '../../src/support/errors.ts';
import { formatBytes, formatCount } from '../../src/support/format.ts';
import { tryOrNull } from '../../src/support/try-or-null.ts';
import { packArchive } from './host/archive.ts';
import { isEnvironment } from './host/working-copy.ts';
import { HOSTS_FOLDER } from './launch.ts';
import { HOST_FOLDER, RECORD_FILE } from './launch-record.ts';

export const MAX_COPY_BYTES = 250_000_000;
export const MAX_COPY_FILES = 100_000;
const MAX_IGNORED_FOLDERS = 200;

export function jsonOf(value: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(value));
}

/** Packs the built package with what `murmur peer` needs. */
export function packageArchive(): Uint8Array {
  const root = fileURLToPath(new URL('../../..', import.meta.url));
  const files = new Map([['package.json', join(root, 'package.json')]]);
  for (const name of readdirSync(join(root, 'dist'), { recursive: true, encoding: 'utf8' })) {
    const path = join(root, 'dist', name);
    if (!/^(test|benchmarks)\/|\.d\.c?ts$/.test(name) && lstatSync(path).isFile()) files.set(`dist/${name}`, path);
  }
  return packArchive(files);
}

/** Packs the Python package, without the optional addon of WebRTC, which a cluster does not need. */
export function pythonPackageArchive(): Uint8Array {
  // The Python package's own `murmur` is bundled into that folder.
  const bundled = fileURLToPath(new URL('.', import.meta.url));
  const root = existsSync(join(bundled, '__init__.py')) ? bundled : join(bundled, '../../../python/src/murmuration');
  const names = readdirSync(root, { recursive: true, encoding: 'utf8' }).filter(
    (name) => !/node_modules|__pycache__/.test(name) && lstatSync(join(root, name)).isFile(),
  );
  return packArchive(new Map(names.map((name) => [`murmuration/${name}`, join(root, name)])));
}

interface Rules {
  readonly folder: string;
  readonly patterns: Ignore;
}

/** What `--copy` sends. All names are paths from the working folder. */
export interface WorkingCopy {
  /** The local path of each file. */
  readonly files: ReadonlyMap<string, string>;
  /** The same for the folders. One that is ignored arrives empty, because a script may save into it. */
  readonly folders: ReadonlyMap<string, string>;
  /** The pattern that ignores each omitted file or folder. */
  readonly ignored: ReadonlyMap<string, string>;
}

/** Lists a working folder without what git ignores, environments, other launches, and the excluded paths. Throws CONFIG_INVALID if it is too large. */
export function workingCopyOf(root: string, excluded: readonly string[]): WorkingCopy {
  const files = new Map<string, string>();
  const folders = new Map<string, string>();
  const ignored = new Map<string, string>();
  const skipped = new Set(excluded.map((path) => resolve(path)));
  let bytes = 0;
  const visit = (folder: string, inherited: readonly Rules[]) => {
    const rules = [...inherited, ...rulesIn(folder)];
    for (const entry of readdirSync(folder, { withFileTypes: true })) {
      const path = join(folder, entry.name);
      if (['.git', '__pycache__'].includes(entry.name) || isEnvironment(path) || isOfLaunch(path)) continue;
      const pattern = ignoringPattern(rules, path, entry.isDirectory());
      const isOmitted = pattern !== null || skipped.has(path);
      if (pattern !== null) ignored.set(relative(root, path), pattern);
      // Python would take an empty `.egg-info` for a broken package, and hidden folders belong to tools.
      if (entry.isDirectory() && !(isOmitted && /^\.|\.egg-info$/.test(entry.name))) {
        for (const each of isOmitted && !skipped.has(path) ? folderTree(path) : [path])
          folders.set(relative(root, each), each);
      }
      if (isOmitted) continue;
      if (entry.isDirectory()) visit(path, rules);
      if (!entry.isFile() && !entry.isSymbolicLink()) continue;
      files.set(relative(root, path), path);
      bytes += lstatSync(path).size;
      if (bytes <= MAX_COPY_BYTES && files.size <= MAX_COPY_FILES) continue;
      const problem = `with ${relative(root, path)}, this folder exceeds ${formatBytes(MAX_COPY_BYTES)} or ${formatCount(MAX_COPY_FILES)} files`;
      throw configError(
        '--copy',
        problem,
        'list data and checkpoints in .gitignore, and use the absolute path of the data on the hosts',
      );
    }
  };
  visit(resolve(root), parentRules(resolve(root)) ?? []);
  return { files, folders, ignored };
}

/** Whether a folder is that of another launch, which may hold its key and its checkpoints. */
function isOfLaunch(path: string): boolean {
  return HOST_FOLDER.test(path) || [RECORD_FILE, HOSTS_FOLDER].every((name) => existsSync(join(path, name)));
}

/** Returns a folder and those below it, the shallowest first, up to `MAX_IGNORED_FOLDERS`. */
function folderTree(root: string): string[] {
  const folders = [root];
  for (const folder of folders) {
    const below = subfoldersOf(folder);
    // So many folders hold a data set.
    if (folders.length + below.length <= MAX_IGNORED_FOLDERS) folders.push(...below);
  }
  return folders;
}

function subfoldersOf(folder: string): string[] {
  const entries = tryOrNull(() => readdirSync(folder, { withFileTypes: true })) ?? [];
  return entries
    .flatMap((entry) => (entry.isDirectory() && !entry.name.startsWith('.') ? join(folder, entry.name) : []))
    .filter((path) => !isEnvironment(path));
}

/** Returns the rules of the folders above, up to the root of the repository, or null outside of one. */
function parentRules(folder: string): Rules[] | null {
  if (existsSync(join(folder, '.git'))) return [];
  const parent = resolve(folder, '..');
  const above = parent === folder ? null : parentRules(parent);
  const rules = above && [...above, ...rulesIn(parent)];
  return rules && ignoringPattern(rules, folder, true) === null ? rules : null;
}

function rulesIn(folder: string): Rules[] {
  const file = join(folder, '.gitignore');
  if (!existsSync(file)) return [];
  const bytes = readFileSync(file);
  const text = new TextDecoder(detectEncoding(bytes, 'windows-1252')).decode(bytes);
  return [{ folder, patterns: ignore({ ignorecase: false, allowRelativePaths: true }).add(text) }];
}

/** Returns null unless a path is ignored. The innermost rule that matches decides. */
function ignoringPattern(rules: readonly Rules[], path: string, isFolder: boolean): string | null {
  const results = rules.map(({ folder, patterns }) => patterns.test(relative(folder, path) + (isFolder ? '/' : '')));
  const result = results.findLast(({ ignored, unignored }) => ignored || unignored);
  return result?.ignored ? (result.rule?.pattern ?? '') : null;
}
