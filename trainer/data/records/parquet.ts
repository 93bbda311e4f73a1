import { basename } from 'node:path';
import {
  type ColumnChunk,
  type FileMetaData,
  type ParquetScan,
  parquetScan,
  parquetSchema,
  type SchemaTree,
} from 'hyparquet';
import { DEFAULT_PARSERS } from 'hyparquet/src/convert.js';
import { getTreePath, isFlatColumn } from 'hyparquet/src/schema.js';
import { countProgress, type ProgressCounter } from '../../../src/support/progress.ts';
import type { LargeFile } from '../../../src/system/disk.ts';
import { unreadable } from '../read-file.ts';
import { codecs } from './parquet-codecs.ts';
import { unitsPerSecondOf } from './parquet-durations.ts';
import { PageCursor, pagesOf } from './parquet-pages.ts';
import {
  type BatchedRecordFile,
  type ColumnValues,
  classNamesOf,
  type Features,
  isObject,
  type RecordBatch,
  type RecordColumn,
  type RecordVisitor,
  type ValueType,
} from './records.ts';

/**
 * The number of rows in the first read. Each later read is four times larger, so both short and long scans are cheap.
 */
const FIRST_ROWS = 4096;
const BATCH_ROWS = 8192;
const NUMBER_TYPES = ['INT32', 'INT64', 'FLOAT', 'DOUBLE'];
const IMAGE_NAME = /^(image|img|jpe?g|png|webp)(_?(bytes|data))?$/i;

/** Opens a Parquet file, reading only its footer. Throws DATA_CORRUPT. */
export function openParquet(file: LargeFile): Promise<BatchedRecordFile> {
  return guarded(file, async () => {
    const scan = await parquetScan({ file: bufferOf(file), compressors: codecs, utf8: false });
    return {
      path: file.path,
      columns: columnsOf(scan.metadata),
      read: (names, visit) => readRecords(file, scan, names, visit),
      batches: batchReader(file, scan),
    };
  });
}

/** Reads values of any type, and only the pages that the first rows need if the visitor stops early. */
async function readRecords(
  file: LargeFile,
  { metadata, ranges, readColumn }: ParquetScan,
  names: readonly string[],
  visit: RecordVisitor,
): Promise<void> {
  using progress = countRows(file, metadata);
  let rows = FIRST_ROWS;
  for (const range of ranges) {
    for (let rowStart = range.rowStart; rowStart < range.rowEnd; rows *= 4) {
      const rowEnd = Math.min(rowStart + rows, range.rowEnd);
      const columns = await guarded(file, () =>
        Promise.all(names.map(async (column) => readColumn({ column, rowStart, rowEnd }))),
      );
      for (let row = rowStart; row < rowEnd; row++) {
        const values = columns.map((column) => column[row - rowStart]);
        if (!visit(values, `row ${row + 1}`)) return;
      }
      progress.advance(rowEnd - rowStart);
      rowStart = rowEnd;
    }
  }
}

/** Opening a table decodes the first page of each column, which may be the whole file. The next read resumes there. */
function batchReader(file: LargeFile, scan: ParquetScan): BatchedRecordFile['batches'] {
  let paused: {
    names: readonly string[];
    first: IteratorResult<RecordBatch>;
    rest: AsyncIterator<RecordBatch>;
  } | null = null;
  return async function* (names) {
    using progress = countRows(file, scan.metadata);
    const resumed = paused?.names === names ? paused : null;
    const rest = resumed?.rest ?? batchesOf(file, scan, names);
    let next = resumed?.first ?? (await rest.next());
    paused = { names, first: next, rest };
    while (!next.done) {
      yield next.value;
      paused = null;
      progress.advance(next.value.count);
      next = await rest.next();
    }
  };
}

async function* batchesOf(file: LargeFile, scan: ParquetScan, names: readonly string[]): AsyncGenerator<RecordBatch> {
  const schema = parquetSchema(scan.metadata);
  let rowEnd = 0;
  for (const group of scan.metadata.row_groups) {
    const rowStart = rowEnd;
    rowEnd += Number(group.num_rows);
    if (rowEnd <= rowStart) continue;
    const chunks = Map.groupBy(group.columns, (chunk) => chunk.meta_data?.path_in_schema[0]);
    const cursorOf = async (column: string) => {
      const pages = flatPages(file, schema, chunks.get(column)?.[0]);
      return new PageCursor(pages ?? [[...(await scan.readColumn({ column, rowStart, rowEnd }))]].values());
    };
    const cursors = await guarded(file, () => Promise.all(names.map(cursorOf)));
    for (let first = rowStart; first < rowEnd; first += BATCH_ROWS) {
      const count = Math.min(BATCH_ROWS, rowEnd - first);
      const columns = await guarded(file, async () => cursors.map((cursor) => cursor.take(count)));
      yield { count, columns, locationOf: (row) => `row ${first + row + 1}` };
    }
  }
}

/** Returns the pages of a column chunk, or null unless it is in this file and has one value per row. */
function flatPages(file: LargeFile, schema: SchemaTree, chunk: ColumnChunk | undefined): Iterator<ColumnValues> | null {
  if (chunk?.meta_data === undefined || chunk.file_path) return null;
  const { path_in_schema: pathInSchema, type, codec, ...offsets } = chunk.meta_data;
  const schemaPath = getTreePath(schema, pathInSchema);
  if (!isFlatColumn(schemaPath)) return null;
  const start = offsets.dictionary_page_offset || offsets.data_page_offset;
  const bytes = bufferOf(file).slice(Number(start), Number(start + offsets.total_compressed_size));
  const { element } = schemaPath.at(-1)!;
  const options = { parsers: DEFAULT_PARSERS, compressors: codecs, utf8: false };
  return pagesOf(bytes, { pathInSchema, schemaPath, element, type, codec, ...options });
}

function countRows(file: LargeFile, metadata: FileMetaData): ProgressCounter {
  return countProgress(`reading ${basename(file.path)}`, 'row', Number(metadata.num_rows));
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
  try {
    const entry: unknown = JSON.parse(metadata.key_value_metadata?.find((each) => each.key === key)?.value ?? '{}');
    return isObject(entry) ? entry : {};
  } catch {
    return {};
  }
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
