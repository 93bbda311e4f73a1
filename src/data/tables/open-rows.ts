import type { LargeFile } from '../../support/disk.ts';
import { openRecords } from '../records/open-records.ts';
import { recordRows } from '../records/record-rows.ts';
import { unreadable } from './table-errors.ts';
import type { TableRows } from './table-rows.ts';

/** Opens a CSV, Parquet, JSON or .xlsx file. The format is detected from the content. Throws DATA_CORRUPT. */
export async function openRows(file: LargeFile): Promise<TableRows> {
  const records = await openRecords(file);
  if (records !== null) return recordRows(records);
  const begin = String.fromCharCode(...file.read(0, Math.min(4, file.size)));
  // The parsers are imported lazily, so that peers with other kinds of data start faster.
  if (begin === 'PK\u0003\u0004') return (await import('../records/xlsx.ts')).openWorkbook(file);
  if (begin === '\u00d0\u00cf\u0011\u00e0') {
    const problem = 'the file is an .xls workbook or is password-protected';
    throw unreadable(file.path, 'content', problem, 'save the sheet as CSV, or as .xlsx without a password');
  }
  return (await import('./text-rows.ts')).openText(file);
}
