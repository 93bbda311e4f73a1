import { isFailure } from '../../src/support/errors.ts';
import type { Disk } from '../../src/system/disk.ts';
import { arrays } from '../data/arrays/arrays.ts';
import { type FileSource, findFiles, findTables } from '../data/discovery/find-files.ts';
import { splitsOf } from '../data/tables/table-files.ts';

/**
 * Returns the files of the table in a folder: its test split, else its validation split, else all. Null if the folder
 * has no table.
 */
export async function tableFilesIn(folder: string, disk: Disk): Promise<readonly string[] | null> {
  const set = await findTables(disk, folder, 'PATH', /./);
  if (set === null) return null;
  const { test, validation, train } = splitsOf(set);
  return [test, validation].find((files) => files.length > 0) ?? train;
}

/** Returns the array file with a folder's test samples, or else its training samples. Null if there is none. */
export async function arrayFileIn(folder: string, disk: Disk): Promise<string | null> {
  try {
    const { files } = await findFiles(disk, folder, { sources: [arrays as FileSource], others: [], field: 'PATH' });
    return files.get('test') ?? files.get('train')!;
  } catch (error) {
    if (isFailure(error, 'DATA_MISSING')) return null;
    throw error;
  }
}
