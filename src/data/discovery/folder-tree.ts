import { basename, dirname, join } from 'node:path';
import type { Disk } from '../../support/disk.ts';
import { isSystemName } from './system-files.ts';

/** Folders below the named one that are looked into: torchvision leaves MNIST two folders deep, Kaggle's archives three. */
const MAX_DEPTH = 4;
/** Files and folders that are looked at: a data set with a file for each picture has far more, and is known by a few of them. */
const MAX_ENTRIES = 10_000;

export interface Folder {
  readonly path: string;
  /** None of the one that the search began in. */
  readonly parent: Folder | null;
}

export interface FoundFile {
  readonly folder: Folder;
  readonly name: string;
}

export interface FolderTree {
  /** Those of the folder itself first, then level by level; by name within a folder. */
  readonly files: readonly FoundFile[];
  /** Whether these are all: false where there are more than are looked at. */
  readonly whole: boolean;
}

/**
 * The files of a folder and of those in it, hidden ones left out. Links to folders are not followed. Null where there is no
 * folder.
 *
 * @param depth 0 for its own files alone
 */
export async function folderTree(disk: Disk, path: string, depth = MAX_DEPTH): Promise<FolderTree | null> {
  const files: FoundFile[] = [];
  let folders: Folder[] = [{ path: join(dirname(path), basename(path)), parent: null }];
  let left = MAX_ENTRIES;
  for (let level = 0; level <= depth; level++) {
    const next: Folder[] = [];
    for (const folder of folders) {
      // One more than may be there tells that there are more.
      const entries = await disk.list(folder.path, left + 1).catch((error) => {
        // A folder within that nobody may read, as "lost+found", hides nothing that was meant.
        if (folder.parent === null) throw error;
        return null;
      });
      if (entries === null && folder.parent === null) return null;
      for (const { name, kind } of (entries ?? []).sort(byName).slice(0, left)) {
        if (isSystemName(name)) continue;
        if (kind === 'file') files.push({ folder, name });
        else if (kind === 'folder') next.push({ path: join(folder.path, name), parent: folder });
      }
      left -= entries?.length ?? 0;
      if (left < 0) return { files, whole: false };
    }
    folders = next;
  }
  return { files, whole: true };
}

function byName(a: { name: string }, b: { name: string }): number {
  return a.name < b.name ? -1 : 1;
}
