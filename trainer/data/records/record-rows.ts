import { unreadable } from '../read-file.ts';
import { droppedColumns } from '../tables/dropped-columns.ts';
import { MAX_COLUMNS, type TableRows, tooWide } from '../tables/table-rows.ts';
import { firstRecords, type RecordColumn, type RecordFile } from './records.ts';

const HEAD_ROWS = 200;

/** Converts the scalar columns of a Parquet or JSON file to rows of strings, as in a CSV file. Throws DATA_CORRUPT. */
export async function recordRows(file: RecordFile): Promise<TableRows> {
  const all = (await file.allColumns?.()) ?? file.columns;
  if (all.length > MAX_COLUMNS) throw tooWide(file.path);
  const isScalar = ({ type }: RecordColumn) => type !== 'nested' && type !== 'image';
  const columns = all.slice(0, file.columns.length).filter(isScalar);
  // The last column is the default target, which a field that only later records have must not become.
  columns.splice(-1, 0, ...all.slice(file.columns.length).filter(isScalar));
  if (all.every(({ type }) => type === 'nested')) {
    const hint = 'save one record per row with a value per field, as DataFrame.to_json(path, orient="records") does';
    throw unreadable(file.path, 'columns', 'every column holds lists or nested records', hint);
  }
  const names = columns.map(({ name }) => name);
  const cellsOf = (values: readonly unknown[]) => values.map((value, at) => cellOf(value, columns[at]!));
  const nested = all.filter((column) => !isScalar(column));
  return {
    names,
    headed: true,
    head: (await firstRecords(file, names, HEAD_ROWS)).map(cellsOf),
    separator: null,
    indexColumns: columns.flatMap(({ isIndex }, at) => (isIndex ? [at] : [])),
    classNames: new Map(columns.flatMap(({ name, classNames }) => (classNames === null ? [] : [[name, classNames]]))),
    imageColumns: nested.filter(({ type }) => type === 'image').map(({ name }) => name),
    notes: [],
    losses: droppedColumns(file.path, all.length, nested.map(withReason), 'give each value a column of its own'),
    read: (take) => file.read(names, (values, location) => take(cellsOf(values), location)),
  };
}

function withReason({ name, type }: RecordColumn): { name: string; detail: string } {
  return { name, detail: type === 'image' ? 'holds images' : 'holds lists or nested records' };
}

/**
 * Replaces class names with their indices in the `ClassLabel` columns that `isIndexed` selects. This is for models that
 * were trained on the indices.
 */
export function withLabelIndices(
  rows: TableRows,
  isIndexed: (column: string, names: readonly string[]) => boolean,
): TableRows {
  const indices = rows.names.map((column) => {
    const names = rows.classNames?.get(column);
    return names && isIndexed(column, names) ? new Map(names.map((name, index) => [name, `${index}`])) : undefined;
  });
  if (indices.every((each) => each === undefined)) return rows;
  const convert = (cells: readonly string[]) => cells.map((cell, at) => indices[at]?.get(cell) ?? cell);
  return {
    ...rows,
    head: rows.head.map(convert),
    read: (take, options) => rows.read((cells, place) => take(convert(cells), place), options),
  };
}

function cellOf(value: unknown, { classNames }: RecordColumn): string {
  if (value === null || value === undefined) return '';
  if (classNames !== null && typeof value !== 'string')
    return Number(value) < 0 ? '' : (classNames[Number(value)] ?? String(value));
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? '' : value.toISOString();
  if (value instanceof Uint8Array) return new TextDecoder().decode(value);
  return typeof value === 'object' ? JSON.stringify(value) : String(value);
}
