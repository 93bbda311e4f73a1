import { unreadable } from '../read-file.ts';
import { droppedColumns } from '../tables/dropped-columns.ts';
import { MAX_COLUMNS, type TableRows, tooWide, withConvertedCells } from '../tables/table-rows.ts';
import { firstRecords, type RecordColumn, type RecordFile } from './records.ts';

const HEAD_ROWS = 200;
/** A nested value can have thousands of numbers. */
const NESTED_HEAD_ROWS = 20;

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
    stringColumns: columns.filter(({ type, classNames }) => type === 'string' || classNames).map(({ name }) => name),
    timeUnits: new Map(columns.flatMap(({ name, unitsPerSecond }) => (unitsPerSecond ? [[name, unitsPerSecond]] : []))),
    nested: {
      names: nested.filter(({ type }) => type === 'nested').map(({ name }) => name),
      firstValues: (name) => firstRecords(file, [name], NESTED_HEAD_ROWS),
    },
    imageColumns: nested.filter(({ type }) => type === 'image').map(({ name }) => name),
    notes: [],
    losses: droppedColumns(file.path, all.length, nested.map(withReason), 'give each value a column of its own'),
    read: (take) => file.read(names, (values, location) => take(cellsOf(values), location)),
  };
}

/** Returns the cell that a CSV file would have for a value. */
function cellOf(value: unknown, { classNames }: RecordColumn): string {
  if (value === null || value === undefined) return '';
  if (classNames !== null && typeof value !== 'string')
    return Number(value) < 0 ? '' : (classNames[Number(value)] ?? String(value));
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? '' : value.toISOString();
  if (value instanceof Uint8Array) return new TextDecoder().decode(value);
  return typeof value === 'object' ? JSON.stringify(value) : String(value);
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
  return withConvertedCells(
    rows,
    indices.map((index) => index && ((text) => index.get(text) ?? text)),
  );
}
