import { closeSync, fstatSync, openSync, readFileSync, readSync } from 'node:fs';
import { mkdir, mkdtemp, open, opendir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { MurmurError } from './errors.ts';

/** Files as data sets need them. Failures are DATA_MISSING, or DATA_CORRUPT where a file is too large. */
export interface Disk {
  /** The whole file, or null where there is none. Refuses one of more than `maxBytes`. */
  read(path: string, maxBytes: number): Promise<Uint8Array | null>;
  /** The same at once, for samples in files of their own: these are read one by one, by whoever waits for them. */
  readNow(path: string, maxBytes: number): Uint8Array | null;
  /** A file of any size, to be read in parts; null where there is none. */
  open(path: string): Promise<LargeFile | null>;
  /** What a folder holds, but no more than `most` entries, in any order; null where there is no folder. */
  list(folder: string, most: number): Promise<FolderEntry[] | null>;
  /**
   * Puts a file in its place whole or not at all, and makes its folder: readers and other writers see no half file.
   *
   * @param mode who may read and write it, less what the process's umask takes away
   */
  replace(path: string, content: Uint8Array, mode?: number): Promise<void>;
}

/** Needs no closing: a data set has no end, and may have thousands of files. */
export interface LargeFile {
  readonly path: string;
  /** In bytes, when it was opened. */
  readonly size: number;
  /** The `length` bytes from byte `from` on, all of which must be in the file. Throws DATA_CORRUPT where it is shorter by now. */
  read(from: number, length: number): Uint8Array;
}

export interface FolderEntry {
  readonly name: string;
  /** A link to a folder is neither folder nor file: who follows it may walk in a circle, or far away. */
  readonly kind: 'file' | 'folder' | 'other';
}

/** Folders of drafts that a process which was killed left behind have names that begin so. */
export const DRAFT_PREFIX = '.draft-';

/** The disk of this machine. */
export const nodeDisk: Disk = { read, readNow, open: openLarge, list, replace };

async function read(path: string, maxBytes: number): Promise<Uint8Array | null> {
  try {
    const file = await open(path);
    try {
      const found = await file.stat();
      if (!found.isFile()) return null;
      if (found.size > maxBytes) throw tooLarge(path, found.size, maxBytes);
      return await file.readFile();
    } finally {
      await file.close();
    }
  } catch (error) {
    const code = systemCode(error);
    if (code === 'ENOENT' || code === 'ENOTDIR') return null;
    throw code === undefined ? error : unreadable(path, `make the file readable (${code})`);
  }
}

function readNow(path: string, maxBytes: number): Uint8Array | null {
  try {
    const file = openSync(path, 'r');
    try {
      const found = fstatSync(file);
      if (!found.isFile()) return null;
      if (found.size > maxBytes) throw tooLarge(path, found.size, maxBytes);
      return readFileSync(file);
    } finally {
      closeSync(file);
    }
  } catch (error) {
    const code = systemCode(error);
    if (code === 'ENOENT' || code === 'ENOTDIR') return null;
    throw code === undefined ? error : unreadable(path, `make the file readable (${code})`);
  }
}

async function openLarge(path: string): Promise<LargeFile | null> {
  try {
    const found = await stat(path);
    if (!found.isFile()) return null;
    // Told now, not at the first sample.
    closeSync(openSync(path, 'r'));
    return { path, size: found.size, read: (from, length) => readPart(path, from, length) };
  } catch (error) {
    const code = systemCode(error);
    if (code === 'ENOENT' || code === 'ENOTDIR') return null;
    throw code === undefined ? error : unreadable(path, `make the file readable (${code})`);
  }
}

function readPart(path: string, from: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  try {
    const file = openSync(path, 'r');
    try {
      for (let at = 0; at < length; ) {
        const read = readSync(file, bytes, at, length - at, from + at);
        if (read === 0) throw shortened(path, from + at);
        at += read;
      }
    } finally {
      closeSync(file);
    }
  } catch (error) {
    const code = systemCode(error);
    throw code === undefined ? error : unreadable(path, `make the file readable (${code})`);
  }
  return bytes;
}

async function list(path: string, most: number): Promise<FolderEntry[] | null> {
  try {
    const entries: FolderEntry[] = [];
    // Leaving the loop closes the folder.
    for await (const entry of await opendir(path)) {
      if (entries.length === most) break;
      const kind = entry.isDirectory() ? 'folder' : entry.isFile() ? 'file' : await kindOfLink(join(path, entry.name));
      entries.push({ name: entry.name, kind });
    }
    return entries;
  } catch (error) {
    const code = systemCode(error);
    if (code === 'ENOENT' || code === 'ENOTDIR') return null;
    throw code === undefined ? error : unreadable(path, `make the folder readable (${code})`);
  }
}

/** Links to files count as files, as caches of data sets have them. */
async function kindOfLink(path: string): Promise<FolderEntry['kind']> {
  const target = await stat(path).catch(() => null);
  return target?.isFile() ? 'file' : 'other';
}

async function replace(path: string, content: Uint8Array, mode = 0o666): Promise<void> {
  const folder = dirname(path);
  let draftFolder: string | undefined;
  try {
    await mkdir(folder, { recursive: true });
    // A folder of its own inside the target's: the system picks a free name, and renaming stays on one file system.
    draftFolder = await mkdtemp(join(folder, DRAFT_PREFIX));
    const draft = join(draftFolder, basename(path));
    // On the disk before it takes the name: a machine that loses power must not be left with an empty file.
    await writeFile(draft, content, { flush: true, mode });
    await rename(draft, path);
  } catch (error) {
    const code = systemCode(error);
    throw code === undefined ? error : unusable(path, `make ${folder} writable, with room to spare (${code})`);
  } finally {
    if (draftFolder !== undefined) await rm(draftFolder, { recursive: true, force: true });
  }
}

function systemCode(error: unknown): string | undefined {
  if (error instanceof MurmurError || !(error instanceof Error)) return undefined;
  return (error as NodeJS.ErrnoException).code;
}

function unreadable(path: string, hint: string): MurmurError {
  return new MurmurError({ code: 'DATA_MISSING', field: 'data.path', path, problem: 'cannot be read', hint });
}

function unusable(path: string, hint: string): MurmurError {
  return new MurmurError({ code: 'DATA_MISSING', field: 'data.path', path, hint });
}

function tooLarge(file: string, size: number, maxBytes: number): MurmurError {
  return new MurmurError({
    code: 'DATA_CORRUPT',
    file,
    field: 'size',
    problem: `is ${size} bytes where ${maxBytes} are the most`,
    hint: 'fetch the file again from its source',
  });
}

function shortened(file: string, size: number): MurmurError {
  return new MurmurError({
    code: 'DATA_CORRUPT',
    file,
    field: 'size',
    problem: `is ${size} bytes, fewer than when it was opened`,
    hint: 'leave data alone while a run reads them',
  });
}
