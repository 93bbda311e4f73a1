import { readFileSync } from 'node:fs';
import type { Disk } from '../../../../src/system/disk.ts';
import type { DataSpec } from '../../../../trainer/data/data-source.ts';
import type { Dataset } from '../../../../trainer/data/dataset.ts';
import { kindsAt, loadDataset } from '../../../../trainer/data/load.ts';
import { openFile } from '../../../../trainer/data/tables/open-rows.ts';
import type { ReadOptions } from '../../../../trainer/data/tables/table-rows.ts';
import { memoryDisk } from '../../../support/memory-disk.ts';

export type Files = Readonly<Record<string, Uint8Array | string>>;

/** A file that `parquet/generate.py` wrote. */
export function parquet(name: string): Uint8Array {
  return new Uint8Array(readFileSync(new URL(`parquet/${name}.parquet`, import.meta.url)));
}

export function jsonLines(records: readonly object[]): string {
  return records.map((record) => `${JSON.stringify(record)}\n`).join('');
}

/** A disk with these files below `/data`. Their names may include folders. */
export function treeDisk(files: Files): Disk {
  const paths = Object.keys(files).map((name) => `/data/${name}`);
  return {
    ...memoryDisk(files),
    async list(folder) {
      const below = paths.filter((path) => path.startsWith(`${folder}/`)).map((path) => path.slice(folder.length + 1));
      const names = new Set(below.map((path) => path.split('/')[0]!));
      return names.size === 0
        ? null
        : [...names].map((name) => ({ name, kind: below.includes(name) ? 'file' : 'folder' }));
    },
  };
}

/** Opens the files as `murmur data` does: the kind is detected unless it is given. */
export async function openFiles(files: Files, fields: Partial<DataSpec> = {}): Promise<Dataset> {
  const disk = treeDisk(files);
  const path = fields.path ?? '/data';
  const kind = fields.kind ?? (await kindsAt(path, disk, 'path'))[0]!;
  return loadDataset({ train: null, test: null, ...fields, kind, path }, 1, { disk, cacheFolder: '' });
}

/** One file as a table, with all of its rows. */
export async function readTable(name: string, content: Uint8Array | string, options?: ReadOptions) {
  const table = await openFile(memoryDisk({ [name]: content }), `/data/${name}`);
  const rows: string[][] = [];
  await table.read((cells) => rows.push([...cells]) > 0, options);
  return { ...table, rows };
}
