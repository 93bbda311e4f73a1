import { arrays } from '../data/arrays/arrays.ts';
import { type FileSource, findFiles, findTables } from '../data/discovery/find-files.ts';
import { splitsOf } from '../data/tables/table-files.ts';
import type { Disk } from '../support/disk.ts';
import { isFailure } from '../support/errors.ts';

/** The shards of the table in a folder: of its test split, else of its validation split, else all. Null where there is none. */
export async function tableFilesIn(folder: string, disk: Disk): Promise<readonly string[] | null> {
  const set = await findTables(disk, folder, 'PATH', /./);
  if (set === null) return null;
  const { test, validation, train } = splitsOf(set);
  return [test, validation].find((files) => files.length > 0) ?? train;
}

/** The array file in a folder that holds the test samples, or else the training samples. Null where there is none. */
export async function arrayFileIn(folder: string, disk: Disk): Promise<string | null> {
  try {
    const { files } = await findFiles(disk, folder, { sources: [arrays as FileSource], others: [], field: 'PATH' });
    return files.get('test') ?? files.get('train')!;
  } catch (error) {
    if (isFailure(error, 'DATA_MISSING')) return null;
    throw error;
  }
}
