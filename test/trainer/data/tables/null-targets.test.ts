import { parquetWriteBuffer } from 'hyparquet-writer';
import { expect, test } from 'vitest';
import { openFiles } from '../records/open-files.ts';

const rows = Array.from({ length: 200 }, (_, row) => row);

test('in a format with real nulls, NA is a class, also for the CSV file of a later run', async () => {
  const labels = rows.map((row) => (row === 7 ? null : ['NA', 'EU', 'AS'][row % 3]!));
  const columnData = [
    { name: 'x', type: 'DOUBLE' as const, data: rows.map((row) => row % 7) },
    { name: 'label', type: 'STRING' as const, data: labels },
  ];
  const dataset = await openFiles({ 'a.parquet': new Uint8Array(parquetWriteBuffer({ columnData })) });
  expect(dataset).toMatchObject({ preparation: { outputs: ['AS', 'EU', 'NA'] }, losses: [{ count: 1 }] });
  const text = `x,label\n${labels.map((label, row) => `${row % 7},${label ?? ''}\n`).join('')}`;
  const reference = { ...dataset, preparation: dataset.preparation!, field: 'start' as const };
  expect((await openFiles({ 'a.csv': text }, { reference })).digest).toBe(dataset.digest);
});
