import { basename, join } from 'node:path';
import type { Disk } from '../../../src/system/disk.ts';
import { openExisting } from '../read-file.ts';
import { openRecords } from '../records/open-records.ts';
import type { RecordColumn, RecordFile } from '../records/records.ts';
import { openRows } from '../tables/open-rows.ts';
import { SPLITS, type Splits } from '../tables/table-files.ts';

const METADATA_NAMES = ['metadata.jsonl', 'metadata.parquet', 'metadata.csv'];
const SPLIT_FOLDER = new RegExp(`^(${SPLITS})$`, 'i');
/** A folder with more entries than this is assumed to hold images rather than split subfolders. */
const MAX_ENTRIES = 1000;

/** Finds the metadata files of a Hugging Face ImageFolder, which has one for the whole folder or one per split. */
export async function findMetadata(disk: Disk, place: string): Promise<Splits | null> {
  if (isMetadata(place)) return { train: [place], validation: [], test: [] };
  const own = await metadataIn(disk, place);
  if (own.length > 0) return { train: own, validation: [], test: [] };
  for (const root of [place, join(place, 'data')]) {
    const splits = { train: [] as string[], validation: [] as string[], test: [] as string[] };
    const names = (await disk.list(root, MAX_ENTRIES))?.map(({ name }) => name) ?? [];
    for (const name of names.sort()) {
      const split = splitOfFolder(name);
      if (split !== null) splits[split].push(...(await metadataIn(disk, join(root, name))));
    }
    if (splits.train.length > 0) return splits;
  }
  return null;
}

export function isMetadata(path: string): boolean {
  return METADATA_NAMES.includes(basename(path));
}

/** Returns the split that a folder name denotes, or null. */
export function splitOfFolder(name: string): keyof Splits | null {
  if (!SPLIT_FOLDER.test(name)) return null;
  return /^train/i.test(name) ? 'train' : /^test/i.test(name) ? 'test' : 'validation';
}

async function metadataIn(disk: Disk, folder: string): Promise<string[]> {
  for (const name of METADATA_NAMES) {
    if ((await disk.open(join(folder, name))) !== null) return [join(folder, name)];
  }
  return [];
}

/** Opens a Parquet, JSON or CSV file. Throws DATA_MISSING, DATA_CORRUPT. */
export async function openImageTable(disk: Disk, path: string): Promise<RecordFile> {
  const file = await openExisting(disk, path);
  const records = await openRecords(file);
  if (records !== null) return records;
  const rows = await openRows(file);
  const columns = rows.names.map(
    (name, at): RecordColumn => ({
      name,
      type: 'string',
      classNames: null,
      isIndex: !!rows.indexColumns?.includes(at),
    }),
  );
  const read: RecordFile['read'] = (names, visit) => {
    const positions = names.map((name) => rows.names.indexOf(name));
    return rows.read((cells, location) =>
      visit(
        positions.map((at) => cells[at]),
        location,
      ),
    );
  };
  return { path, columns, read };
}

/** Returns the first column that holds images or image file names. */
export function findImageColumn({ columns }: RecordFile): RecordColumn | undefined {
  return columns.find(({ type }) => type === 'image') ?? columns.find(({ name }) => name === 'file_name');
}
