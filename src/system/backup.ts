/** Keeps files that are about to be replaced. A backup is named after its content, and is never replaced itself. */

import { createHash } from 'node:crypto';
import { constants, copyFileSync, linkSync, lstatSync, mkdirSync, readSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, parse } from 'node:path';
import { openFile } from './open-file.ts';

/** The number of hex digits of a hash in a file name, enough to avoid collisions within a folder. */
const HASH_DIGITS = 12;
const READ_BYTES = 2 ** 20;

export function hashOf(content: Uint8Array | string): string {
  return createHash('sha256').update(content).digest('hex').slice(0, HASH_DIGITS);
}

/** Like `hashOf`, for a file of any size. Returns null unless it is a regular file with content. */
export function hashOfFile(path: string): string | null {
  const found = statSync(path, { throwIfNoEntry: false });
  if (!found?.isFile() || found.size === 0) return null;
  const [hash, buffer] = [createHash('sha256'), Buffer.allocUnsafe(READ_BYTES)];
  using file = openFile(path);
  for (let read = readSync(file.fd, buffer); read > 0; read = readSync(file.fd, buffer))
    hash.update(buffer.subarray(0, read));
  return hash.digest('hex').slice(0, HASH_DIGITS);
}

/**
 * Keeps a file as `NAME-HASH.EXT` beside it, and returns that path. Returns null if nothing would be lost.
 *
 * @param nextHash The hash of the content that will replace it.
 */
export function backUpFile(path: string, nextHash: string | null): string | null {
  const hash = hashOfFile(path);
  if (hash === null || hash === nextHash) return null;
  const { name, ext } = parse(path);
  return keep(path, hash, (suffix) => join(dirname(path), `${name}-${hash}${suffix}${ext}`));
}

/**
 * Like `backUpFile`, for files of one folder that belong together. They keep their names in a subfolder `backup-HASH`,
 * where they still work, and where a program that loads all weights of a folder does not see them.
 */
export function backUpTogether(nextHashes: ReadonlyMap<string, string | null>): string | null {
  const old = [...nextHashes.keys()].flatMap((path) => {
    const hash = hashOfFile(path);
    return hash === null ? [] : [{ path, hash }];
  });
  if (old.every(({ path, hash }) => hash === nextHashes.get(path))) return null;
  const folder = join(dirname(old[0]!.path), `backup-${hashOf(old.map(({ hash }) => hash).join())}`);
  mkdirSync(folder, { recursive: true });
  for (const { path, hash } of old) keep(path, hash, (suffix) => join(folder, `${basename(path)}${suffix}`));
  return folder;
}

/** Gives a file a second name: the first one that is free or already has this content. Its permissions stay. */
function keep(path: string, hash: string, nameWith: (suffix: string) => string): string {
  for (let count = 1; ; count++) {
    const kept = nameWith(count === 1 ? '' : `-${count}`);
    if (linkOrCopy(realpathSync(path), kept)) return kept;
    if (lstatSync(kept).isFile() && hashOfFile(kept) === hash) return kept;
  }
}

/** Returns false if `to` exists. A hard link needs no disk space, but not every file system has them. */
function linkOrCopy(from: string, to: string): boolean {
  try {
    linkSync(from, to);
  } catch {
    try {
      copyFileSync(from, to, constants.COPYFILE_EXCL);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
      throw error;
    }
  }
  return true;
}
