import { readFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { MAX_DISTINCT } from '../../../../trainer/data/tables/column.ts';
import { durationText, secondsOf } from '../../../../trainer/data/tables/durations.ts';
import { readContainer } from '../../../../trainer/formats/mur/read-container.ts';
import { openSamples } from '../../../../trainer/inference/open-samples.ts';
import { memoryDisk } from '../../../support/memory-disk.ts';
import { openFiles, parquet } from '../records/open-files.ts';
import { openTable } from './open-table.ts';

const csv = readFileSync(new URL('../records/parquet/durations.csv', import.meta.url));
const tableOf = (cells: readonly string[]) => `time,y\n${cells.map((cell, row) => `${cell},${row % 2}\n`).join('')}`;

test.each([
  ['0 days 22:36:00', 81_360],
  ['-1 days +23:59:00.5', -59.5],
  ['1 day, 2:03:04', 93_784],
  ['3 days', 259_200],
  ['P1DT2H3M4S', 93_784],
  ['-00:01:30', -90],
  ['100:00:00', 360_000],
  ['12:30:00 AM', 1800],
  ['P', Number.NaN],
  ['12:60:00', Number.NaN],
])('%s is %d seconds', (text, seconds) => {
  expect(secondsOf(text, false)).toBe(seconds);
  if (!Number.isNaN(seconds)) expect(secondsOf(durationText(seconds), false)).toBe(seconds);
});

test('durations and times of day give the same data set in CSV and in Parquet', async () => {
  const [text, typed] = [await openFiles({ 'a.csv': csv }), await openFiles({ 'a.parquet': parquet('durations') })];
  expect(text).toMatchObject({
    sampleShape: [8],
    losses: [],
    preparation: { input: { durations: ['wait', 'clock'] } },
  });
  expect([typed.digest, typed.preparation]).toEqual([text.digest, text.preparation]);
});

test('hours and minutes are read, but not next to times with seconds', async () => {
  const cells = ['1:00', '2:30 PM', '59:30', '0:10', '7:45'];
  expect((await openTable(tableOf(cells))).columns![0]).toMatchObject({ type: 'number' });
  await expect(openTable(tableOf([...cells, '1:02:03']))).rejects.toThrow('mixes two formats of time');
});

test('times that are categories hash alike in long and short files', async () => {
  const clock = (row: number) => new Date(1000 * row).toISOString().slice(11, 19);
  const hashesIn = async (rows: number) => {
    const text = tableOf(Array.from({ length: rows }, (_, row) => clock(row)));
    const { preparation } = await openTable(text, { columns: { time: 'category' } });
    return new Set((preparation!.input as { columns: { hashes?: number[] }[] }).columns[0]!.hashes);
  };
  const short = await hashesIn(500);
  expect(short.size).toBe(400);
  expect(short.isSubsetOf(await hashesIn(MAX_DISTINCT + 100))).toBe(true);
});

test.each(['table.mur', 'microseconds.mur'])(
  'the stored %s gets durations in the unit that it learned',
  async (name) => {
    const file = readFileSync(new URL(`../../../released/mur-durations/${name}`, import.meta.url));
    const { usage } = await readContainer(name, Readable.from([file]));
    const samples = await openSamples(usage!, '/data/a.parquet', memoryDisk({ 'a.parquet': parquet('durations') }));
    const inputs = new Float32Array(6);
    samples.read(1, inputs, 0);
    // One hour, where the mean is 44,120 seconds.
    expect(inputs[5]).toBeCloseTo((3600 - 44_120) / 25_620, 2);
  },
);
