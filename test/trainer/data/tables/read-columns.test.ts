import { parquetMetadata } from 'hyparquet';
import { parquetWriteBuffer } from 'hyparquet-writer';
import { expect, test } from 'vitest';
import { onProgress } from '../../../../src/support/progress.ts';
import { MAX_DISTINCT } from '../../../../trainer/data/tables/column.ts';
import { openFile } from '../../../../trainer/data/tables/open-rows.ts';
import { readColumns } from '../../../../trainer/data/tables/read-columns.ts';
import { memoryDisk } from '../../../support/memory-disk.ts';

const ROWS = MAX_DISTINCT + 600;
const valuesOf = <T>(valueIn: (row: number) => T) => Array.from({ length: ROWS }, (_, row) => valueIn(row));
const columnData = [
  { name: 'double', type: 'DOUBLE', data: valuesOf((row) => (row % 31 === 0 ? null : Math.sin(row))) },
  { name: 'odd', type: 'DOUBLE', data: valuesOf((row) => [-0, Number.NaN, 1 / 0, null][row - ROWS + 4] ?? row / 7) },
  { name: 'float', type: 'FLOAT', data: valuesOf((row) => Math.fround(row / 3)) },
  { name: 'small', type: 'INT64', data: valuesOf((row) => (row % 5 === 0 ? null : BigInt((row % 7) - 3))) },
  { name: 'huge', type: 'INT64', data: valuesOf((row) => 2n ** 53n + BigInt((row % 9) - 4)) },
  { name: 'time', type: 'TIMESTAMP', data: valuesOf((row) => new Date((row - 2000) * 987_654_321)) },
  { name: 'word', type: 'STRING', data: valuesOf((row) => ['a', ' a', 'b', null][row % 4]) },
] as const;
const parquet = new Uint8Array(parquetWriteBuffer({ columnData: [...columnData], rowGroupSize: 3000, pageSize: 4000 }));

test('typed Parquet values are read as a CSV file would have them', async () => {
  const table = await openFile(memoryDisk({ 't.parquet': parquet }), '/data/t.parquet');
  const { columns } = await readColumns('t', table);
  expect(columns.map(({ format }) => format?.kind ?? 'text').join()).toBe('number,number,number,text,text,date,text');
  const row = 3001;
  expect(columns.map((column) => column.cellAt(row))).toEqual(
    columnData
      .map(({ data }) => data[row])
      .map((value) => (value instanceof Date ? value.toISOString() : String(value).trim())),
  );
});

test('a column that fills up sees only the rows of the others up to its own', async () => {
  const firstNumber = async (decisiveRow: number) => {
    const lines = valuesOf((row) => `${(1 + row / 1000).toFixed(3)};${row === decisiveRow ? '1,5' : '2'}\n`);
    const table = await openFile(memoryDisk({ 't.csv': `a;b\n${lines.join('')}` }), '/data/t.csv');
    const [column] = (await readColumns('t', table)).columns;
    return column!.failure === null ? column!.cellAt(0) : 'ambiguous';
  };
  expect(await firstNumber(MAX_DISTINCT - 1)).toBe('1000');
  expect(await firstNumber(MAX_DISTINCT)).toBe('ambiguous');
});

test('rows keep their lines after empty lines and line breaks in cells', async () => {
  const text = `a,b\n${'1,x\n'.repeat(9)}\n2,"y\nz"\n${'3,x\n'.repeat(5)}`;
  const { columns, rows } = await readColumns('t', await openFile(memoryDisk({ 't.csv': text }), '/data/t.csv'));
  const lines = [2, 3, 4, 5, 6, 7, 8, 9, 10, 12, 14, 15, 16, 17, 18];
  expect(Array.from(rows, (row) => columns[0]!.placeOf(row))).toEqual(lines.map((line) => `line ${line}`));
});

test('a quoted cell may span the chunks in which a file is read', async () => {
  const cell = 'a\r\n"b",'.repeat(2 ** 17);
  const quoted = `3,"${cell.replaceAll('"', '""')}"\r\n`;
  const text = `a,b\r\n${'1,"x"\r\n'.repeat(50_000)}${quoted}4,y\r\n`;
  const table = await openFile(memoryDisk({ 't.csv': text }), '/data/t.csv');
  const rows: string[] = [];
  await table.read((cells, place) => rows.push(`${place}: ${cells.join('|')}`) > 0);
  expect(rows.slice(50_000)).toEqual([`line 50002: 3|${cell}`, `line ${50_003 + 2 ** 17}: 4|y`]);
});

test.each([
  ['t.parquet', parquet, ROWS],
  ['t.csv', 'a,b\n1,2\n', 8],
])('reading %s counts its progress to the end', async (name, content, total) => {
  const table = await openFile(memoryDisk({ [name]: content }), `/data/${name}`);
  const seen = new Set<object>();
  using _listener = onProgress((progress) => seen.add(progress));
  await readColumns(name, table);
  expect([...seen]).toMatchObject([{ activity: `reading ${name}`, done: total, total, hasEnded: true }]);
});

test('a Parquet index beyond its dictionary is refused, and not read as a missing value', async () => {
  const data = Array.from({ length: 64 }, (_, row) => 0.5 + (row % 3));
  const buffer = parquetWriteBuffer({ columnData: [{ name: 'x', type: 'DOUBLE', data }], codec: 'UNCOMPRESSED' });
  const chunk = parquetMetadata(buffer).row_groups[0]!.columns[0]!.meta_data!;
  const bytes = new Uint8Array(buffer);
  const read = async () => readColumns('t', await openFile(memoryDisk({ 't.parquet': bytes }), '/data/t.parquet'));
  expect((await read()).rows).toHaveLength(64);
  // The last four indices, of two bits each, become 3.
  bytes[Number(chunk.dictionary_page_offset! + chunk.total_compressed_size) - 1] = 0xff;
  await expect(read()).rejects.toThrow('a row refers to a value that its page or dictionary lacks');
});
