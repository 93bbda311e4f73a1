import type { LargeFile } from '../../support/disk.ts';
import { openRecords } from '../records/open-records.ts';
import { recordRows } from '../records/record-rows.ts';
import { unreadable } from './table-errors.ts';
import type { TableRows } from './table-rows.ts';

/** Opens a CSV, Parquet, JSON or .xlsx file, whichever its content is. Throws DATA_CORRUPT. */
export async function openRows(file: LargeFile): Promise<TableRows> {
  const records = await openRecords(file);
  if (records !== null) return recordRows(records);
  const begin = String.fromCharCode(...file.read(0, Math.min(4, file.size)));
  // What reads either is loaded where it is needed: peers of other data start without it.
  if (begin === 'PK\u0003\u0004') return (await import('../records/xlsx.ts')).openWorkbook(file);
  if (begin === '\u00d0\u00cf\u0011\u00e0') {
    const problem = 'is an .xls workbook, or one that is protected by a password';
    throw unreadable(file.path, 'content', problem, 'save the sheet as CSV, or as .xlsx without a password');
  }
  return (await import('./text-rows.ts')).openText(file);
}
