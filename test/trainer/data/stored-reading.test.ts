import { expect, test } from 'vitest';
import { topologyOf } from '../../../trainer/models/zoo.ts';
import { npyBytes } from './arrays/npy-bytes.ts';
import { jsonLines, openFiles } from './records/open-files.ts';

const rows = Array.from({ length: 200 }, (_, row) => row);
const tableOf = (header: string, cells: (row: number) => string) => ({
  'a.csv': `x,${header}\n${rows.map((row) => `${row % 7},${cells(row)}\n`).join('')}`,
});
const prices = rows.map((row) => 100 + 50 * (row % 16));
const arrays = {
  'x.npy': npyBytes('<f8', [200, 1], Float64Array.from(rows)),
  'y.npy': npyBytes('<f8', [200], Float64Array.from(prices)),
};
const vectors = { 'train.jsonl': jsonLines(rows.map((row) => ({ x: row % 7, v: [row, 1], y: row % 2 }))) };

test.each([
  ['patients', tableOf('patient_id,y', (row) => `P${row % 10},${row % 2}`), 11, 2],
  ['letters', tableOf('y', (row) => 'aAbB'[row % 4]!), 1, 2],
  ['durations', tableOf('wait,y', (row) => `${row}:00:00,${row % 2}`), 1, 2],
  ['prices', tableOf('price', (row) => `${prices[row]}`), 1, 16],
  ['arrays of prices', arrays, 1, 16],
  ['vectors', vectors, 1, 2],
])('a manifest of version 0.27 still gets the %s that its model is for', async (_, files, inputs, outputs) => {
  const shapes = { sampleShape: [inputs], outputShape: [outputs] };
  expect(await openFiles(files, { planned: topologyOf('mlp-64', shapes) })).toMatchObject(shapes);
  expect(await openFiles(files).catch(() => ({}))).not.toMatchObject(shapes);
});
