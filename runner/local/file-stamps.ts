import { readdirSync, type Stats, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { tryOrNull } from '../../src/support/try-or-null.ts';

/** Checking more files would delay every run by many seconds. */
export const MAX_STAMPED_FILES = 200_000;

/**
 * Returns the size and the time of the last change of each file in some paths, or null if there are too many.
 *
 * @param skips Whether to ignore a subfolder, given its entries.
 */
export function fileStamps(
  paths: readonly string[],
  skips = (_folder: string, _names: string[]) => false,
): Map<string, string> | null {
  const stamps = new Map<string, string>();
  const roots = new Set(paths.map((path) => resolve(path)));
  const queue = new Set(roots);
  // Symbolic links may form a cycle.
  const folders = new Set<string>();
  for (const path of queue) {
    const stats = statsOf(path);
    if (stats?.isFile()) stamps.set(path, `${stats.size} ${stats.mtimeMs} ${stats.ctimeMs}`);
    if (!stats?.isDirectory() || folders.has(`${stats.dev} ${stats.ino}`)) continue;
    folders.add(`${stats.dev} ${stats.ino}`);
    const names = namesIn(path);
    if (roots.has(path) || !skips(path, names)) for (const name of names) queue.add(join(path, name));
    if (queue.size > MAX_STAMPED_FILES) return null;
  }
  return stamps;
}

/** Returns null for whatever is not a readable path. */
export function statsOf(path: string): Stats | null {
  return tryOrNull(() => statSync(path));
}

export function namesIn(folder: string): string[] {
  return tryOrNull(() => readdirSync(folder).sort()) ?? [];
}
