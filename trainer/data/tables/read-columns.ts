import { unreadable } from '../read-file.ts';
import { firstRows } from '../sampling/row-numbers.ts';
import { Column, type ColumnContext } from './column.ts';
import { type FileColumns, storageFormat, unambiguousFormat } from './infer-format.ts';
import { RowPlaces } from './row-places.ts';
import { MAX_TEXT_LENGTH } from './table-preparation.ts';
import type { TableRows } from './table-rows.ts';

/** Tables with more columns store numbers compactly. */
const WIDE_COLUMNS = 256;

export interface ReadColumns extends FileColumns {
  /** The numbers of all rows. */
  readonly rows: Uint32Array;
}

/**
 * Reads all rows into columns. Throws DATA_CORRUPT.
 *
 * @param target the position of a column that may hold classes
 */
export async function readColumns(file: string, rows: TableRows, target?: number): Promise<ReadColumns> {
  const { names, separator, indexColumns } = rows;
  requireStorable(file, names);
  const columns: Column[] = [];
  const table: FileColumns = { file, columns, separator };
  const places = new RowPlaces();
  const context: ColumnContext = {
    inferFormat: (column) => storageFormat(column, table),
    unambiguousFormat,
    placeOf: (row) => places.at(row),
  };
  const indexes = new Set(indexColumns);
  for (const [at, name] of names.entries()) {
    const isCompact = names.length > WIDE_COLUMNS && at !== target;
    columns.push(new Column(name, context, { isIndex: indexes.has(at), isCompact }));
  }
  await rows.read((cells, place) => {
    places.push(place);
    for (let at = 0; at < columns.length; at++) columns[at]!.append(cells[at] ?? '', place);
    return true;
  });
  return { ...table, rows: firstRows(places.count) };
}

function requireStorable(file: string, names: readonly string[]): void {
  const long = names.findIndex(({ length }) => length > MAX_TEXT_LENGTH);
  if (long >= 0) {
    throw unreadable(file, `column ${long + 1}`, `the name is longer than ${MAX_TEXT_LENGTH} characters`, 'shorten it');
  }
}
