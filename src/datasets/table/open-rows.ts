import type { LargeFile } from '../../support/disk.ts';
import { openRecords } from '../records/open-records.ts';
import { recordRows } from '../records/record-rows.ts';
import { unreadable } from './table-errors.ts';
import type { TableRows } from './table-rows.ts';

/** Opens a CSV file or its like, gzipped or not, or a Parquet file, known by what it begins with. Throws DATA_CORRUPT. */
export async function openRows(file: LargeFile): Promise<TableRows> {
  const records = await openRecords(file);
  if (records !== null) return recordRows(records);
  const begin = new TextDecoder('latin1').decode(file.read(0, Math.min(4, file.size)));
  // What reads either is loaded where it is needed: peers of other data start without it.
  if (begin === 'PK\u0003\u0004' || begin === '\u00d0\u00cf\u0011\u00e0') {
    throw unreadable(
      file.path,
      'content',
      'is a workbook or an archive',
      'save the sheet as CSV, or unpack the archive',
    );
  }
  return (await import('./text-rows.ts')).openText(file);
}
