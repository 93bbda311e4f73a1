import { basename } from 'node:path';
import { type DecodedArray, type FileMetaData, type ParquetScan, parquetSchema, type SchemaTree } from 'hyparquet';
import { countProgress } from '../../../src/support/progress.ts';
import { tryOrNull } from '../../../src/support/try-or-null.ts';
import type { LargeFile } from '../../../src/system/disk.ts';
import { unreadable } from '../read-file.ts';
import { unitsPerSecondOf } from './parquet-durations.ts';
import { scanOf } from './parquet-scan.ts';
import { requireDecodable } from './parquet-trial.ts';
import {
  classNamesOf,
  type Features,
  isObject,
  type RecordColumn,
  type RecordFile,
  type RecordVisitor,
  type ValueType,
} from './records.ts';

/**
 * The number of rows in the first read. Each later read is four times larger, so both short and long scans are cheap.
 */
const FIRST_ROWS = 4096;
const NUMBER_TYPES = ['INT32', 'INT64', 'FLOAT', 'DOUBLE'];
const IMAGE_NAME = /^(image|img|jpe?g|png|webp)(_?(bytes|data))?$/i;

/** Opens a Parquet file, reading only its footer. Throws DATA_CORRUPT. */
export function openParquet(file: LargeFile): Promise<RecordFile> {
  return guarded(file, async () => {
    const scan = await scanOf(bufferOf(file));
    return {
      path: file.path,
      columns: columnsOf(scan.metadata),
      read: (names, visit) => readRecords(file, scan, names, visit),
    };
  });
}

/** Reads only the pages that the first rows need if the visitor stops early. */
async function readRecords(
  file: LargeFile,
  { metadata, readColumn }: ParquetScan,
  names: readonly string[],
  visit: RecordVisitor,
): Promise<void> {
  using progress = countProgress(`reading ${basename(file.path)}`, 'row', Number(metadata.num_rows));
  const { children } = parquetSchema(metadata);
  const flatColumns = new Set(children.filter(isFlat).map(({ element }) => element.name));
  const readValues = async (column: string, rowStart: number, rowEnd: number) => {
    const values = await readColumn({ column, rowStart, rowEnd });
    if (flatColumns.has(column)) requireValues(values, rowEnd - rowStart);
    return values;
  };
  let rows = FIRST_ROWS;
  let rowStart = 0;
  for (const group of metadata.row_groups) {
    const groupStart = rowStart;
    const groupEnd = groupStart + Number(group.num_rows);
    for (; rowStart < groupEnd; rows *= 4) {
      const rowEnd = Math.min(rowStart + rows, groupEnd);
      const columns = await guarded(file, async () => {
        const inGroup = { group, columns: names, rowStart: rowStart - groupStart, rowEnd: rowEnd - groupStart };
        await requireDecodable(bufferOf(file), metadata, inGroup);
        return Promise.all(names.map((column) => readValues(column, rowStart, rowEnd)));
      });
      for (let row = rowStart; row < rowEnd; row++) {
        const values = columns.map((column) => column[row - rowStart]);
        if (!visit(values, `row ${row + 1}`)) return;
      }
      progress.advance(rowEnd - rowStart);
      rowStart = rowEnd;
    }
  }
}

/** hyparquet returns null for a missing value of a flat column, and undefined where the file is damaged. */
function requireValues(values: DecodedArray, count: number): void {
  if (values.length < count) throw new Error('a column has fewer values than its row group has rows');
  if (Array.isArray(values) && values.includes(undefined)) {
    throw new Error('a row refers to a value that its page or dictionary lacks');
  }
}

function isFlat({ element, children }: SchemaTree): boolean {
  return children.length === 0 && element.repetition_type !== 'REPEATED';
}

function columnsOf(metadata: FileMetaData): RecordColumn[] {
  const { info } = metadataEntry(metadata, 'huggingface');
  const features: Features = isObject(info) && isObject(info['features']) ? info['features'] : {};
  const { index_columns: index, columns } = metadataEntry(metadata, 'pandas');
  const described = new Map(
    (Array.isArray(columns) ? columns : []).filter(isObject).map((each) => [each['field_name'], each]),
  );
  return parquetSchema(metadata).children.map((column) => {
    const { name } = column.element;
    return {
      name,
      type: typeOf(column, features[name]),
      classNames: classNamesOf(features[name]),
      unitsPerSecond: unitsPerSecondOf(column.element, described.get(name)),
      // Also match by name, because tools that rewrite a file keep the index column but drop the pandas metadata.
      isIndex: (Array.isArray(index) && index.includes(name)) || /^__index_level_\d+__$/.test(name),
    };
  });
}

function typeOf({ element, children }: SchemaTree, feature: unknown): ValueType {
  const declared = isObject(feature) ? feature['_type'] : undefined;
  if (declared === 'Image') return 'image';
  if (children.length > 0) {
    const hasBytes = children.some((child) => child.element.name === 'bytes');
    return hasBytes && declared === undefined && !/audio|video/i.test(element.name) ? 'image' : 'nested';
  }
  if (element.type !== 'BYTE_ARRAY') return NUMBER_TYPES.includes(element.type ?? '') ? 'number' : 'other';
  if (element.converted_type !== undefined || element.logical_type !== undefined) return 'string';
  return IMAGE_NAME.test(element.name) ? 'image' : 'binary';
}

/** Returns the JSON object that a library stored in the footer, or an empty object if it is absent or malformed. */
function metadataEntry(metadata: FileMetaData, key: string): Record<string, unknown> {
  const text = metadata.key_value_metadata?.find((each) => each.key === key)?.value ?? '{}';
  const entry: unknown = tryOrNull(() => JSON.parse(text));
  return isObject(entry) ? entry : {};
}

function bufferOf(file: LargeFile) {
  return {
    byteLength: file.size,
    slice(start: number, end = file.size): ArrayBuffer {
      if (start < 0 || end > file.size) throw new Error('it refers to bytes outside the file');
      const { buffer, byteOffset, byteLength } = file.read(start, end - start);
      return buffer.slice(byteOffset, byteOffset + byteLength) as ArrayBuffer;
    },
  };
}

async function guarded<T>(file: LargeFile, read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    if (!(error instanceof Error) || 'failure' in error) throw error;
    throw unreadable(file.path, 'Parquet', `the file cannot be read (${error.message})`, 'download or copy it again');
  }
}
