import { basename } from 'node:path';
import readWorkbook, { type Sheet } from 'read-excel-file/universal';
import yauzl from 'yauzl';
import { countProgress } from '../../../src/support/progress.ts';
import type { LargeFile } from '../../../src/system/disk.ts';
import type { DataLoss } from '../data-loss.ts';
import { namesOtherSplit } from '../discovery/other-splits.ts';
import { unreadable } from '../read-file.ts';
import { holdsNoData } from '../tables/parse-rows.ts';
import { findHeader, headerNotes } from '../tables/table-layout.ts';
import type { TableRows } from '../tables/table-rows.ts';
import { examples } from '../tables/wording.ts';

/** The maximum size of a workbook, compressed or not. The library holds all of it in memory. */
const MAX_WORKBOOK_BYTES = 2 ** 27;
/**
 * The maximum number of cells in all sheets. Empty cells above and left of a value count, because the library allocates
 * them.
 */
const MAX_WORKBOOK_CELLS = 2 ** 23;
const MAX_WORKBOOK_PARTS = 4096;
const HEAD_ROWS = 256;
const TRAIN_SHEET = /^train(ing)?$/i;
const SAVE_AS_CSV = 'save the sheet as CSV';
/** The opening tag of a row or a cell. */
const TAG = /<(?:\w{1,16}:)?(row|c)\s([^<>]*)>/g;
const ADDRESS = /(?:^|\s)r\s*=\s*["']([^"']*)["']/;

/** Opens the sheet called "train", or else the sheet with the most values. Throws DATA_CORRUPT. */
export async function openWorkbook(file: LargeFile): Promise<TableRows> {
  const sheets = (await readSheets(file))
    .map(({ sheet, data }) => ({ name: sheet, data, size: valueCount(data) }))
    .filter(({ size }) => size > 0);
  if (sheets.length === 0) throw unreadable(file.path, 'content', 'the workbook is empty', 'check the path');
  const sheet =
    sheets.find(({ name }) => TRAIN_SHEET.test(name)) ??
    sheets.reduce((largest, each) => (each.size > largest.size ? each : largest));
  const used = sheet.data[0]!.map((_, at) => at).filter((at) => sheet.data.some((row) => row[at] !== null));
  const cellsOf = (row: readonly unknown[]) => used.map((at) => cellOf(row[at]));
  const top = sheet.data.findIndex((row) => row.some((value) => value !== null));
  const form = findHeader(file.path, sheet.data.slice(top, top + HEAD_ROWS).map(cellsOf), used.length);
  const notes = headerNotes(form);
  if (sheets.length > 1) {
    const others = sheets.filter((each) => each !== sheet).map(({ name }) => JSON.stringify(name));
    const hint = 'to use another sheet, save it as a separate file';
    notes.push(`using the sheet ${JSON.stringify(sheet.name)} and ignoring ${others.join(', ')}; ${hint}`);
  }
  let end = sheet.data.length;
  if (/^(grand )?totals?:?$/i.test(cellOf(sheet.data[end - 1]!.find((value) => value !== null)))) {
    const isCategory = sheet.data.slice(top + form.skipped, end - 1).some((row) => /^totals?$/i.test(cellsOf(row)[0]!));
    if (!isCategory) notes.push(`skipped the totals in row ${end--}`);
  }
  return {
    ...form,
    head: form.rows,
    separator: null,
    notes,
    losses: form.headed ? rowsInOtherSheets(file.path, sheets, sheet, sheet.data[top + form.skipped - 1]!) : [],
    async read(take, options) {
      for (let row = top + form.skipped; row < end; row++) {
        const cells = cellsOf(sheet.data[row]!);
        if ((options?.keepBlankRows || !holdsNoData(cells)) && !take(cells, `row ${row + 1}`)) return;
      }
    },
  };
}

interface NamedSheet {
  readonly name: string;
  readonly data: Sheet['data'];
}

/**
 * A sheet with the same header holds more rows of the same table, as in a workbook with a sheet per month, unless the
 * names of the sheets say which is for training.
 */
function rowsInOtherSheets(
  path: string,
  all: readonly NamedSheet[],
  used: NamedSheet,
  header: readonly unknown[],
): DataLoss[] {
  if (TRAIN_SHEET.test(used.name)) return [];
  const namesIn = (row: readonly unknown[]) => JSON.stringify(row.map(cellOf).filter(Boolean).sort());
  const names = namesIn(header);
  const rowsOf = ({ data }: NamedSheet) => {
    const at = data.slice(0, HEAD_ROWS).findIndex((row) => namesIn(row) === names);
    return at < 0 ? 0 : data.slice(at + 1).filter((row) => row.some((value) => value !== null)).length;
  };
  const more = all.filter((sheet) => sheet !== used && !namesOtherSplit(sheet.name) && rowsOf(sheet) > 0);
  if (more.length === 0) return [];
  const count = more.reduce((sum, sheet) => sum + rowsOf(sheet), 0);
  const reason = `in other sheets with the same columns, named ${examples(more.map(({ name }) => name))}`;
  const hint = 'put all rows for training into one sheet, and name it "train"';
  return [{ count, total: count + rowsOf(used), unit: 'row', reason, files: [path], hint }];
}

function valueCount(rows: Sheet['data']): number {
  return rows.reduce((sum, row) => sum + row.filter((value) => value !== null).length, 0);
}

/** Formats a cell as text. A percentage is stored as a fraction, which matches how "4.5%" in a CSV file is parsed. */
function cellOf(value: unknown): string {
  if (!(value instanceof Date)) return String(value ?? '');
  if (Number.isNaN(value.getTime())) return '';
  // A serial date is a float, so its milliseconds are rounding errors.
  return new Date(Math.round(value.getTime() / 1000) * 1000).toISOString().replace(/(T00:00:00)?\.000Z$/, '');
}

async function readSheets(file: LargeFile): Promise<Sheet[]> {
  if (file.size > MAX_WORKBOOK_BYTES) throw tooLarge(file, `${MAX_WORKBOOK_BYTES} bytes`);
  const bytes = Buffer.from(file.read(0, file.size));
  using progress = countProgress(`reading ${basename(file.path)}`, 'step', 2);
  try {
    await requireSmallWorkbook(file, bytes);
    progress.advance();
    return await readWorkbook(new Blob([bytes]));
  } catch (error) {
    if (!(error instanceof Error) || 'failure' in error) throw error;
    throw unreadable(file.path, 'content', `the file cannot be read as a workbook (${error.message})`, SAVE_AS_CSV);
  }
}

/**
 * Checks the size limits before the library, which has no limits, unpacks anything. yauzl verifies the declared sizes.
 */
async function requireSmallWorkbook(file: LargeFile, bytes: Buffer): Promise<void> {
  const zip = await yauzl.fromBufferPromise(bytes);
  if (zip.entryCount > MAX_WORKBOOK_PARTS) throw tooLarge(file, `${MAX_WORKBOOK_PARTS} parts`);
  const parts: yauzl.Entry[] = [];
  for await (const entry of zip.eachEntry()) if (/\.xml(\.rels)?$/.test(entry.fileName)) parts.push(entry);
  if (!parts.some(({ fileName }) => fileName === 'xl/workbook.xml')) {
    const hint = 'unpack the archive, or save the sheet as .xlsx or CSV';
    throw unreadable(
      file.path,
      'content',
      'the file is a ZIP archive or a workbook in another format, such as .ods',
      hint,
    );
  }
  if (parts.reduce((sum, part) => sum + part.uncompressedSize, 0) > MAX_WORKBOOK_BYTES) {
    throw tooLarge(file, `${MAX_WORKBOOK_BYTES} bytes when unpacked`);
  }
  let cells = 0;
  for (const part of parts) {
    const chunks: Buffer[] = await (await zip.openReadStreamPromise(part)).toArray();
    cells += allocatedCells(Buffer.concat(chunks).toString('latin1'));
    if (!(cells <= MAX_WORKBOOK_CELLS))
      throw tooLarge(file, `${MAX_WORKBOOK_CELLS} cells up to its last row and column`);
  }
}

/**
 * Returns how many cells the library allocates for a sheet: the area from A1 to the last value, plus one per row.
 * Returns 0 for XML parts that are not sheets.
 */
function allocatedCells(xml: string): number {
  let rows = 0;
  let filledRows = 0;
  let filledColumns = 0;
  for (const [, tag, attributes] of xml.matchAll(TAG)) {
    const [, letters = '', digits] = /^(\D*)(.*)$/s.exec(ADDRESS.exec(attributes!)?.[1] ?? '')!;
    rows = Math.max(rows, Number(digits));
    if (tag === 'row' || attributes!.endsWith('/')) continue;
    const column = [...letters].reduce((sum, letter) => 26 * sum + letter.charCodeAt(0) - 64, 0);
    filledRows = rows;
    filledColumns = Math.max(filledColumns, column);
  }
  return rows + filledRows * filledColumns;
}

function tooLarge(file: LargeFile, limit: string): Error {
  return unreadable(file.path, 'workbook', `the file exceeds the limit of ${limit}`, SAVE_AS_CSV);
}
