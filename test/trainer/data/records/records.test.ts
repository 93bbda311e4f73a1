import { gzipSync } from 'node:zlib';
import { parquetMetadata } from 'hyparquet';
import { describe, expect, test } from 'vitest';
import { openRecordsAt } from '../../../../trainer/data/records/open-records.ts';
import { withLabelIndices } from '../../../../trainer/data/records/record-rows.ts';
import { firstRecords } from '../../../../trainer/data/records/records.ts';
import { MAX_COLUMNS } from '../../../../trainer/data/tables/table-rows.ts';
import { memoryDisk } from '../../../support/memory-disk.ts';
import { jsonLines, openFiles, parquet, readTable } from './open-files.ts';

describe('JSON', () => {
  const records = [{ a: 1.5, b: 'x\n"y"' }, { b: 'é', c: true }, {}];
  const lines = jsonLines(records);

  test.each([
    ['t.jsonl', lines],
    ['t.ndjson', `\ufeff${lines.replaceAll('\n', '\r\n\r\n')}`],
    ['t.json.gz', gzipSync(lines)],
    ['t.json', JSON.stringify(records, null, 2)],
    ['t.json', JSON.stringify({ version: 1, data: records })],
  ])('%s gives a column for each key', async (name, content) => {
    const { names, rows } = await readTable(name, content);
    expect(names).toEqual(['a', 'b', 'c']);
    expect(rows).toEqual([
      ['1.5', 'x\n"y"', ''],
      ['', 'é', 'true'],
      ['', '', ''],
    ]);
  });

  test("Python's NaN is a missing value, except in a string", async () => {
    const { rows } = await readTable('t.jsonl', '{"a": NaN, "b": "\\" NaN", "c": -Infinity}');
    expect(rows).toEqual([['', '" NaN', '']]);
  });

  test('a truncated line is named', async () => {
    await expect(readTable('t.jsonl', `${lines}{"a": 1`)).rejects.toThrow('line 4: this is not a JSON object');
  });

  test("pandas' default layout is refused with the one to use", async () => {
    await expect(readTable('t.json', '{"a":{"0":1},"b":{"0":2}}')).rejects.toThrow('orient="records"');
  });
});

describe('Parquet', () => {
  test('a ClassLabel has its names, and -1 is no label', async () => {
    expect((await readTable('t.parquet', parquet('labeled'))).rows[1]).toEqual(['1.5', 'pos']);
    expect((await readTable('t.parquet', parquet('unlabeled'))).rows[1]).toEqual(['1.5', '']);
  });

  test('a ClassLabel gives its indices to a model that was trained on them', async () => {
    const rows = withLabelIndices(await readTable('t.parquet', parquet('labeled')), () => true);
    const labels: string[] = [];
    await rows.read((cells) => labels.push(cells[1]!) < 3);
    expect(labels).toEqual(['0', '1', '0']);
  });

  test('an LZ4 column of nulls is read', async () => {
    expect((await readTable('t.parquet', parquet('lz4-nulls'))).rows[1]).toEqual(['1.5', '', '1']);
  });

  test('a page on which the decoder would hang is refused, and the next file is read', async () => {
    const bytes = parquet('pages-v2');
    const chunk = parquetMetadata(bytes.buffer as ArrayBuffer).row_groups[0]!.columns[0]!.meta_data!;
    // A number in the page's header now runs into the next field, so the length of the repetition levels is missing.
    bytes[Number(chunk.data_page_offset) + 16]! ^= 0x80;
    await expect(readTable('t.parquet', bytes)).rejects.toMatchObject({
      failure: { code: 'DATA_CORRUPT', file: '/data/t.parquet', problem: expect.stringContaining('a page is damaged') },
    });
    expect((await readTable('t.parquet', parquet('pages-v2'))).rows).toHaveLength(12);
  });

  test.each(['index', 'named-index'])('in %s.parquet the index is neither an input nor the target', async (name) => {
    const { sampleShape, preparation } = await openFiles({ 't.parquet': parquet(name) });
    expect(sampleShape).toEqual([1]);
    expect(preparation?.outputs).toEqual(['a', 'b']);
  });

  test('images keep their bytes, and are not read as a table', async () => {
    const files = { 't.parquet': parquet('image') };
    const file = await openRecordsAt(memoryDisk(files), '/data/t.parquet');
    const bytes = Uint8Array.of(0x89, 0x50, 0x4e, 0x47, 0xff);
    expect(await firstRecords(file, ['image'], 1)).toEqual([[{ bytes, path: 'a.png' }]]);
    await expect(openFiles(files, { kind: 'table' })).rejects.toThrow('set data.kind=images');
  });
});

describe('CSV', () => {
  const wide = (columns: number) =>
    [(at: number) => `column${at}`, () => '1', () => '2']
      .map((cell) => `${Array.from({ length: columns }, (_, at) => cell(at)).join()}\n`)
      .join('');

  test('a header of over 300,000 characters is read', async () => {
    const { names, rows } = await readTable('t.csv', wide(30_000));
    expect([names.length, names.at(-1), rows.length]).toEqual([30_000, 'column29999', 2]);
  });

  test('too many columns are refused with the limit', async () => {
    await expect(readTable('t.csv', wide(MAX_COLUMNS + 1))).rejects.toThrow(`more than ${MAX_COLUMNS} columns`);
  });

  test('repeated names are numbered', async () => {
    expect((await readTable('t.csv', 'a,a 2,a,a\n1,2,3,4\n')).names).toEqual(['a', 'a 2', 'a 3', 'a 4']);
  });

  test('blank rows are kept on request, and empty lines never', async () => {
    const text = 'a,b\n,\n1,2\n\n3,4\n';
    expect((await readTable('t.csv', text)).rows).toHaveLength(2);
    expect((await readTable('t.csv', text, { keepBlankRows: true })).rows.map(String)).toEqual([',', '1,2', '3,4']);
  });

  test('a padded caption of two cells is not the header', async () => {
    const { names, rows } = await readTable('t.csv', 'Exported,today,\na,b,c\n1,2,3\n4,5,6\n');
    expect([names, rows.length]).toEqual([['a', 'b', 'c'], 2]);
  });
});
