import type { Disk } from '../../src/system/disk.ts';
import { findImageColumn, openImageTable } from '../data/images/image-metadata.ts';
import { distinctNames, MAX_EMBEDDED_BYTES, sourceOf } from '../data/images/image-records.ts';
import { findLabelColumn } from '../data/images/label-column.ts';
import { unreadable } from '../data/read-file.ts';
import type { RecordColumn } from '../data/records/records.ts';
import { isIdName } from '../data/tables/row-index.ts';
import type { ImageList, ImageLocation } from './image-samples.ts';

/** Lists the images in a table with an image column, in row order. Returns null if the table has no such column. */
export async function imageRows(files: readonly string[], disk: Disk): Promise<ImageList | null> {
  const first = await openImageTable(disk, files[0]!);
  const image = findImageColumn(first);
  if (image === undefined) return null;
  const label = findLabelColumn(first, undefined);
  const id =
    first.columns.find((column) => column.name !== label?.name && isIdName(column.name)) ??
    first.columns.find(({ name, isIndex }) => isIndex || name === 'file_name');
  const images: ImageLocation[] = [];
  const ids: string[] = [];
  let bytes = 0;
  for (const path of files) {
    const table = path === first.path ? first : await openImageTable(disk, path);
    const present = table.columns.filter(({ name }) => [image.name, label?.name, id?.name].includes(name));
    const names = present.map(({ name }) => name);
    const classOf = classReader(present.find(({ name }) => name === label?.name));
    await table.read(names, (values, location) => {
      const cellOf = (column?: RecordColumn | null) => (column ? values[names.indexOf(column.name)] : undefined);
      const source = sourceOf(cellOf(image), path);
      bytes += source.content?.length ?? 0;
      if (bytes > MAX_EMBEDDED_BYTES) {
        throw unreadable(
          path,
          'images',
          `the embedded images exceed ${MAX_EMBEDDED_BYTES / 2 ** 30} GiB`,
          'pass one shard at a time',
        );
      }
      const row = `${images.length + 1}`;
      images.push({ folder: path, name: location, ...source, path: row, className: classOf(cellOf(label)) });
      ids.push(id === undefined ? row : String(cellOf(id) ?? ''));
      return true;
    });
  }
  return { images, ids: { name: id?.name ?? 'row', values: ids } };
}

function classReader(column: RecordColumn | undefined): (value: unknown) => string | null {
  const names = column?.classNames ? distinctNames(column.classNames) : null;
  return (value) => {
    if (value === null || value === undefined) return null;
    if (names === null || typeof value === 'string') return String(value).trim().normalize('NFC');
    return names[Number(value)] ?? null;
  };
}
