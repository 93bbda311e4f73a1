import { basename, dirname, join } from 'node:path';
import type { Disk } from '../../../src/system/disk.ts';
import { isSystemName } from './system-files.ts';

/** How many levels of subfolders are searched. torchvision puts MNIST two levels deep, and Kaggle archives three. */
const MAX_DEPTH = 4;
/**
 * The maximum number of entries listed. Image data sets have far more files, but a few are enough to recognize them.
 */
const MAX_ENTRIES = 10_000;

export interface Folder {
  readonly path: string;
  /** Null for the folder where the search started. */
  readonly parent: Folder | null;
}

export interface FoundFile {
  readonly folder: Folder;
  readonly name: string;
}

export interface FolderTree {
  /** In breadth-first order, sorted by name within each folder. */
  readonly files: readonly FoundFile[];
  /** The paths of entries that are neither files nor folders, such as links to folders. */
  readonly links: readonly string[];
  /** The errors of the subfolders that could not be listed. */
  readonly errors: readonly unknown[];
  /** False if the listing stopped at `MAX_ENTRIES`. */
  readonly whole: boolean;
}

/**
 * Lists the files in a folder and its subfolders. Skips hidden files and does not follow symbolic links to folders.
 * Returns null if `path` is not a folder.
 *
 * @param depth how many levels of subfolders to include
 */
export async function folderTree(disk: Disk, path: string, depth = MAX_DEPTH): Promise<FolderTree | null> {
  const files: FoundFile[] = [];
  const links: string[] = [];
  const errors: unknown[] = [];
  let folders: Folder[] = [{ path: join(dirname(path), basename(path)), parent: null }];
  let left = MAX_ENTRIES;
  for (let level = 0; level <= depth; level++) {
    const next: Folder[] = [];
    for (const folder of folders) {
      // Request one extra entry to detect that the limit is exceeded.
      const entries = await disk.list(folder.path, left + 1).catch((error) => {
        if (folder.parent === null) throw error;
        errors.push(error);
        return null;
      });
      if (entries === null && folder.parent === null) return null;
      for (const { name, kind } of (entries ?? []).sort(byName).slice(0, left)) {
        if (isSystemName(name)) continue;
        if (kind === 'file') files.push({ folder, name });
        else if (kind === 'folder') next.push({ path: join(folder.path, name), parent: folder });
        else links.push(join(folder.path, name));
      }
      left -= entries?.length ?? 0;
      if (left < 0) return { files, links, errors, whole: false };
    }
    folders = next;
  }
  return { files, links, errors, whole: true };
}

function byName(a: { name: string }, b: { name: string }): number {
  return a.name < b.name ? -1 : 1;
}
