import { expect, test } from 'vitest';
import { jsonLines, openFiles } from '../records/open-files.ts';
import { openTable } from './open-table.ts';

const rows = Array.from({ length: 200 }, (_, row) => row);
const tableOf = (cell: (row: number) => string) =>
  `x,value,y\n${rows.map((row) => `${row % 7},"${cell(row)}",${row % 2}\n`).join('')}`;
const recordsOf = (value: (row: number) => unknown) => ({
  'train.jsonl': jsonLines(rows.map((row) => ({ x: row % 7, value: value(row), y: row % 2 }))),
});

test.each<[string, (row: number) => string, string]>([
  ['vectors', (row) => `[${row}.5, -1e-3]`, 'several numbers per row'],
  ['NumPy arrays', (row) => `[ ${row}.  2.5]`, 'several numbers per row'],
  ['numbers with a unit', (row) => `${row}.5 kg`, '"0.5 kg" at line 2'],
  ['numbers and a limit of detection', (row) => (row % 14 === 3 ? '<0.5' : `${row}.5`), '"<0.5" at line 5'],
])('a column of %s is refused unless it is dropped', async (_, cell, problem) => {
  await expect(openTable(tableOf(cell))).rejects.toThrow(problem);
  expect(await openTable(tableOf(cell), { columns: { value: 'drop' } })).toMatchObject({ sampleShape: [1] });
});

test('so is a nested column of numbers', async () => {
  for (const files of [recordsOf((row) => [row, 0.5]), recordsOf((row) => ({ lat: row, lon: 0.5 }))]) {
    await expect(openFiles(files)).rejects.toThrow('"value" of /data/train.jsonl would be lost');
    expect(await openFiles(files, { columns: { value: 'drop' } })).toMatchObject({ sampleShape: [1] });
  }
});

test('tickets and lists of words are only dropped', async () => {
  const tickets = await openTable(tableOf((row) => (row % 4 === 0 ? `PC ${row}` : `${3000 + row}`)));
  const tags = await openFiles(recordsOf((row) => [`tag${row}`]));
  for (const { losses } of [tickets, tags]) expect(losses).toMatchObject([{ unit: 'column' }]);
});
