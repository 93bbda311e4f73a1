import { join } from 'node:path';
import type { Disk } from '../../../src/system/disk.ts';
import { missingData } from '../read-file.ts';
import { type FolderTree, type FoundFile, folderTree } from './folder-tree.ts';

/** Bounds the time for a folder with many links. */
const MAX_FOLLOWED = 64;

/** Why such files are lost, for `DataLoss`. */
export const LINKED = {
  reason: 'behind a link to a folder',
  hint: 'replace the link with a folder of links to the files, as "cp -rs" does',
};

/**
 * Returns the files behind a tree's links to folders, which no reader takes. A file with the name and size of a listed
 * one is omitted, because a link may lead back into the tree.
 */
export async function linkedFiles(disk: Disk, { files, links }: FolderTree): Promise<FoundFile[]> {
  if (links.length === 0) return [];
  const keyOf = async ({ folder, name }: FoundFile) => {
    // An unreadable file is an error only if a reader needs it.
    const file = await disk.open(join(folder.path, name)).catch(() => null);
    return `${name}/${file?.size}`;
  };
  const listed = new Set<string>();
  for (const file of files) listed.add(await keyOf(file));
  const linked: FoundFile[] = [];
  for (const link of links.slice(0, MAX_FOLLOWED)) {
    for (const file of (await folderTree(disk, link))?.files ?? [])
      if (!listed.has(await keyOf(file))) linked.push(file);
  }
  return linked;
}

/** Throws DATA_MISSING if one of these links leads nowhere, because nobody can tell how much data it stood for. */
export async function requireNoBrokenLinks(disk: Disk, field: string, links: readonly string[]): Promise<void> {
  for (const path of links) {
    if ((await disk.list(path, 0)) !== null) continue;
    const hint = 'restore or mount its target, or delete the link';
    throw missingData(field, path, hint, 'is a broken link');
  }
}
