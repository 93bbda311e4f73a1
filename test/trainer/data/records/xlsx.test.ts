import { expect, test } from 'vitest';
import { openFiles, readTable } from './open-files.ts';
import { workbookBytes, zipBytes } from './workbook-bytes.ts';

test('a workbook gives the same data set as its CSV file', async () => {
  const days = [7, 1, 9, 4, 2, 8, 3, 6, 10, 5];
  const label = (day: number) => (day % 2 ? 'yes' : 'no');
  const rows = days.map((day) => [
    { attributes: 's="1"', value: 45291 + day },
    { attributes: 's="2"', value: (day % 4) / 4 },
    day === 4 ? { attributes: 't="e"', value: '#N/A' } : day * day,
    label(day),
  ]);
  const lines = days.map((day) => `2024-1-${day},${(day % 4) * 25}%,${day === 4 ? '' : day * day},${label(day)}\n`);
  const workbook = await openFiles({ 't.xlsx': workbookBytes({ Data: [['day', 'rate', 'n', 'label'], ...rows] }) });
  expect(workbook.digest).toEqual((await openFiles({ 't.csv': `day,rate,n,label\n${lines.join('')}` })).digest);
});

test('titles, margins, totals and other sheets are skipped and named', async () => {
  const table = [['Report'], ['Exported', 'today'], [], ['a', 'b', 'c'], [1, 2, 3], [], [4, 5, 6], ['Total', 7, 9]];
  const bytes = workbookBytes({ About: [['hello']], Data: [[], ...table.map((row) => [null, ...row])] });
  const { names, rows, notes } = await readTable('t.xlsx', bytes);
  expect([names, ...rows].map(String)).toEqual(['a,b,c', '1,2,3', '4,5,6']);
  expect(notes.join()).toMatch(/"Report".*"Exported today".*"Data" and ignoring "About".*totals in row 9/);
  expect((await readTable('t.xlsx', bytes, { keepBlankRows: true })).rows).toHaveLength(3);
});

test("pandas' unnamed first column is an index", async () => {
  const bytes = workbookBytes({
    Sheet1: [
      [null, 'a', 'b'],
      [1, 2, 3],
      [0, 5, 6],
    ],
  });
  expect((await readTable('t.xlsx', bytes)).indexColumns).toEqual([0]);
});

test.each([
  ['a far cell', workbookBytes({ S: '<row r="99999"><c r="XFD99999"><v>1</v></c></row>' }), /limit of \d+ cells/],
  ['a far row', workbookBytes({ S: '<row r="4e9"></row>' }), /limit of \d+ cells/],
  ['a large part', zipBytes({ 'xl/workbook.xml': 'x' }, 2 ** 30), /limit of \d+ bytes when unpacked/],
  ['an understated part', zipBytes({ 'xl/workbook.xml': 'x'.repeat(9999) }, 9), /too many bytes/],
  ['.ods content', zipBytes({ 'content.xml': 'x' }), /\.ods.*save the sheet/],
  ['.xls content', Uint8Array.of(0xd0, 0xcf, 0x11, 0xe0), /\.xls workbook.*save the sheet/],
])('a workbook with %s is refused', async (_, bytes, message) => {
  await expect(readTable('t.xlsx', bytes)).rejects.toThrow(message);
});
