/** Writes files to paths that the user has chosen, without destroying what is there. */

import { accessSync, type BigIntStats, constants, fstatSync, statSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { configError, MurmurError } from '../support/errors.ts';
import { tryOrNull } from '../support/try-or-null.ts';
import { backUpFile, backUpTogether, hashOfFile } from './backup.ts';
import { DRAFT_PREFIX } from './disk.ts';
import { explainWriteError } from './write-errors.ts';

export type FileContent = Uint8Array | AsyncIterable<Uint8Array>;

export interface OutputOptions {
  /** The flag or argument that errors are attributed to. */
  readonly field: string;
  /** The files that the caller reads, which it must not replace. */
  readonly inputs?: readonly string[] | undefined;
}

export interface SaveOptions extends OutputOptions {
  /** Whether what is there is the caller's own earlier output, which needs no backup. */
  readonly isOwn?: boolean | undefined;
}

const STANDARD_STREAMS = [0, 1, 2];

/**
 * Writes files of one folder, and renames them into place in the given order once all are complete. Returns the backup of
 * what they have replaced, or null. Throws CONFIG_INVALID.
 */
export async function saveFiles(
  files: readonly (readonly [path: string, content: FileContent])[],
  options: SaveOptions,
): Promise<string | null> {
  const paths = files.map(([path]) => path);
  for (const path of paths) requireReplaceable(path, options);
  let current = paths[0]!;
  let drafts: string | undefined;
  const draftOf = (path: string) => join(drafts!, basename(path));
  try {
    await mkdir(dirname(current), { recursive: true });
    drafts = await mkdtemp(join(dirname(current), DRAFT_PREFIX));
    for (const [path, content] of files) {
      current = path;
      await writeFile(draftOf(path), content, { flush: true });
    }
    const backup = options.isOwn ? null : backUp(paths, draftOf);
    for (const path of paths) await rename(draftOf(path), path);
    return backup;
  } catch (error) {
    throw writeFailure(error, current, options.field);
  } finally {
    if (drafts !== undefined) await rm(drafts, { recursive: true, force: true });
  }
}

function backUp(paths: readonly string[], draftOf: (path: string) => string): string | null {
  if (paths.every((path) => statsOf(path) === null)) return null;
  if (paths.length === 1) return backUpFile(paths[0]!, hashOfFile(draftOf(paths[0]!)));
  return backUpTogether(new Map(paths.map((path) => [path, hashOfFile(draftOf(path))])));
}

/** Throws CONFIG_INVALID unless the path is free, or holds a regular file that is no input and can be backed up. */
export function requireReplaceable(path: string, { field, inputs = [] }: OutputOptions): void {
  const there = statsOf(path);
  if (there === null) return;
  const refused = (problem: string) => configError(field, problem, 'choose another output path');
  const isSame = (other: BigIntStats | null) => other?.dev === there.dev && other.ino === there.ino;
  if (there.isDirectory()) throw refused(`cannot write ${path}, which is a folder`);
  // If a stream is redirected, a path such as /dev/stdout leads to a regular file.
  if (!there.isFile() || STANDARD_STREAMS.some((stream) => isSame(statsOf(stream))))
    throw refused(`cannot write ${path}, which is a device, a pipe or a standard stream`);
  const input = inputs.find((each) => isSame(statsOf(each)));
  if (input !== undefined) throw refused(`writing ${path} would replace the input ${input}`);
  try {
    accessSync(path, constants.R_OK);
  } catch {
    throw refused(`${path} exists but cannot be read`);
  }
}

/** Converts a system error to CONFIG_INVALID, and returns any other error as it is. */
export function writeFailure(error: unknown, path: string, field: string): unknown {
  if (error instanceof MurmurError || (error as NodeJS.ErrnoException | null)?.code === undefined) return error;
  const { cause, hint } = explainWriteError(error, dirname(path), 'use another folder');
  return configError(field, `cannot write ${path}`, `${hint} (${cause})`);
}

function statsOf(file: string | number): BigIntStats | null {
  return tryOrNull(() =>
    typeof file === 'number' ? fstatSync(file, { bigint: true }) : statSync(file, { bigint: true }),
  );
}
