import { closeSync, fstatSync, openSync, readFileSync, readSync } from 'node:fs';
import { mkdir, mkdtemp, open, opendir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { MurmurError } from '../support/errors.ts';
import { openFile } from './open-file.ts';
import { explainWriteError } from './write-errors.ts';

/** The file operations that data sets need. Methods throw DATA_MISSING, or DATA_CORRUPT if a file is too large. */
export interface Disk {
  /** Reads a whole file. Returns null if it does not exist, and throws if it is larger than `maxBytes`. */
  read(path: string, maxBytes: number): Promise<Uint8Array | null>;
  /** Synchronous version of `read`, for data sets that store one sample per file and load samples on demand. */
  readNow(path: string, maxBytes: number): Uint8Array | null;
  /** Opens a file of any size for random access. Returns null if it does not exist. */
  open(path: string): Promise<LargeFile | null>;
  /** Lists up to `maxEntries` entries of a folder, in any order. Returns null if the folder does not exist. */
  list(folder: string, maxEntries: number): Promise<FolderEntry[] | null>;
  /**
   * Writes a file atomically, creating its folder if needed. Other processes never see a partly written file.
   *
   * @param mode Permission bits, before the umask is applied.
   */
  replace(path: string, content: Uint8Array | AsyncIterable<Uint8Array>, mode?: number): Promise<void>;
}

/** A file that is read in parts. It keeps no descriptor open, because a data set may have thousands of files. */
export interface LargeFile {
  readonly path: string;
  /** Size in bytes at the time the file was opened. */
  readonly size: number;
  /** Reads `length` bytes at offset `from`. Throws DATA_CORRUPT if the file has been truncated since it was opened. */
  read(from: number, length: number): Uint8Array;
}

export interface FolderEntry {
  readonly name: string;
  /** A symlink to a folder is `other`, because following it could loop or lead outside the data set. */
  readonly kind: 'file' | 'folder' | 'other';
}

/** Name prefix of the temporary folders that `Disk.replace` creates. A killed process may leave one behind. */
export const DRAFT_PREFIX = '.draft-';

/** The local file system. */
export const nodeDisk: Disk = { read, readNow, open: openLarge, list, replace };

async function read(path: string, maxBytes: number): Promise<Uint8Array | null> {
  try {
    await using file = await open(path);
    const found = await file.stat();
    if (!found.isFile()) return null;
    if (found.size > maxBytes) throw tooLarge(path, found.size, maxBytes);
    return await file.readFile();
  } catch (error) {
    return nullIfMissing(error, path, 'file');
  }
}

function readNow(path: string, maxBytes: number): Uint8Array | null {
  try {
    using file = openFile(path);
    const found = fstatSync(file.fd);
    if (!found.isFile()) return null;
    if (found.size > maxBytes) throw tooLarge(path, found.size, maxBytes);
    return readFileSync(file.fd);
  } catch (error) {
    return nullIfMissing(error, path, 'file');
  }
}

async function openLarge(path: string): Promise<LargeFile | null> {
  try {
    const found = await stat(path);
    if (!found.isFile()) return null;
    // Open the file once, so that a permission error is reported now and not when the first sample is read.
    closeSync(openSync(path, 'r'));
    return { path, size: found.size, read: (from, length) => readPart(path, from, length) };
  } catch (error) {
    return nullIfMissing(error, path, 'file');
  }
}

function readPart(path: string, from: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  try {
    using file = openFile(path);
    for (let at = 0; at < length;) {
      const read = readSync(file.fd, bytes, at, length - at, from + at);
      if (read === 0) throw truncated(path, from + at);
      at += read;
    }
  } catch (error) {
    throw readFailure(error, path, 'file');
  }
  return bytes;
}

async function list(path: string, maxEntries: number): Promise<FolderEntry[] | null> {
  try {
    const entries: FolderEntry[] = [];
    // Exiting the loop closes the directory handle.
    for await (const entry of await opendir(path)) {
      if (entries.length === maxEntries) break;
      const kind = entry.isDirectory() ? 'folder' : entry.isFile() ? 'file' : await kindOfLink(join(path, entry.name));
      entries.push({ name: entry.name, kind });
    }
    return entries;
  } catch (error) {
    return nullIfMissing(error, path, 'folder');
  }
}

/** A symlink to a file counts as a file, because data set caches often consist of symlinks. */
async function kindOfLink(path: string): Promise<FolderEntry['kind']> {
  const target = await stat(path).catch(() => null);
  return target?.isFile() ? 'file' : 'other';
}

async function replace(path: string, content: Uint8Array | AsyncIterable<Uint8Array>, mode = 0o666): Promise<void> {
  const folder = dirname(path);
  let draftFolder: string | undefined;
  try {
    await mkdir(folder, { recursive: true });
    // A temporary folder next to the target gets a unique name and keeps the rename on one file system.
    draftFolder = await mkdtemp(join(folder, DRAFT_PREFIX));
    const draft = join(draftFolder, basename(path));
    // Flush before renaming, so that a power failure cannot leave an empty file.
    await writeFile(draft, content, { flush: true, mode });
    await rename(draft, path);
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    const { cause, hint } = explainWriteError(error, folder, 'use another folder');
    throw new MurmurError({ code: 'DATA_MISSING', field: 'data.path', path, hint: `${hint} (${cause})` });
  } finally {
    if (draftFolder !== undefined) await rm(draftFolder, { recursive: true, force: true });
  }
}

function systemCode(error: unknown): string | undefined {
  if (error instanceof MurmurError || !(error instanceof Error)) return undefined;
  return (error as NodeJS.ErrnoException).code;
}

function nullIfMissing(error: unknown, path: string, kind: 'file' | 'folder'): null {
  const code = systemCode(error);
  if (code === 'ENOENT' || code === 'ENOTDIR') return null;
  throw readFailure(error, path, kind);
}

function readFailure(error: unknown, path: string, kind: 'file' | 'folder'): unknown {
  const code = systemCode(error);
  if (code === undefined) return error;
  const hint = `make the ${kind} readable (${code})`;
  return new MurmurError({ code: 'DATA_MISSING', field: 'data.path', path, problem: 'cannot be read', hint });
}

function tooLarge(file: string, size: number, maxBytes: number): MurmurError {
  return new MurmurError({
    code: 'DATA_CORRUPT',
    file,
    field: 'size',
    problem: `is ${size} bytes, which exceeds the limit of ${maxBytes}`,
    hint: 'check that this is the right file',
  });
}

function truncated(file: string, size: number): MurmurError {
  return new MurmurError({
    code: 'DATA_CORRUPT',
    file,
    field: 'size',
    problem: `shrank to ${size} bytes after the file was opened`,
    hint: 'do not modify data files while a run is reading them',
  });
}
