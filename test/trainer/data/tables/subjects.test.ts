import { expect, test } from 'vitest';
import type { DataSpec } from '../../../../trainer/data/data-source.ts';
import type { Dataset, Split } from '../../../../trainer/data/dataset.ts';
import { isTrainingData } from '../../../../trainer/data/load.ts';
import type { Reference } from '../../../../trainer/data/reference.ts';
import { memoryDisk } from '../../../support/memory-disk.ts';
import { openTable, samplesOf } from './open-table.ts';

/** Each subject has ten rows, which are spread over the file. The input x tells them apart. */
function visits(subjects: number, name = 'patient_id', labelOf = (subject: number) => `c${subject % 2}`): string {
  const rows = Array.from({ length: 10 * subjects }, (_, row) => row % subjects);
  return `${name},x,label\n${rows.map((subject) => `${1000 + subject},${subject}.5,${labelOf(subject)}\n`).join('')}`;
}

const subjectsIn = (dataset: Dataset, split: Split) => new Set(samplesOf(dataset, split).map(([x]) => x));
const open = (text: string, fields: Partial<DataSpec> = {}) => openTable(text, fields);
const modelOf = ({ task, sampleShape, preparation }: Dataset): Reference => ({
  task,
  sampleShape,
  preparation: preparation!,
  field: 'start',
});

test.each<[string, number, number, Partial<DataSpec>]>([
  ['patient_id', 60, 12, {}],
  ['patient_id', 60, 12, { columns: { patient_id: 'drop' } }],
  ['patient_id', 60, 12, { train: 200 }],
  ['ParticipantID', 3, 1, {}],
  ['subject#', 10, 2, {}],
  ['Subject', 30, 6, {}],
])('%s is no input, and of %i subjects, %i are held out whole with %j', async (name, count, heldOut, fields) => {
  const dataset = await open(visits(count, name), fields);
  expect(dataset).toMatchObject({ sampleShape: [1], test: { count: 10 * heldOut }, losses: [] });
  const tested = subjectsIn(dataset, dataset.test);
  expect(tested.size).toBe(heldOut);
  expect(tested.isDisjointFrom(subjectsIn(dataset, dataset.train))).toBe(true);
});

test('other columns, and an ID that the user declares an input, leave single rows to be held out', async () => {
  const school = visits(6, 'subject').replace(/^100(\d)/gm, (_, at) => 'abcdef'[at]!.repeat(3));
  const datasets = [
    await open(school),
    await open(visits(6, 'patient_type_id')),
    await open(visits(6), { columns: { patient_id: 'category' } }),
  ];
  for (const { subjectColumn, columns } of datasets) {
    expect([subjectColumn, columns![0]!.role]).toEqual([undefined, 'input']);
  }
});

test('the only subject of a class stays in training, or else the table is refused', async () => {
  const rare = visits(20, 'patient_id', (subject) => (subject < 15 ? `rare${subject}` : 'common'));
  const { train, test } = await open(rare);
  expect([new Set(train.labels).size, test.count]).toEqual([16, 40]);
  const own = visits(10, 'patient_id', (subject) => `name${subject}`);
  await expect(open(own)).rejects.toThrow('would leave no training rows for the classes');
});

test.each([false, true])(
  'a run from a saved model holds out what its run did, also if that was single rows (%s)',
  async (isLegacy) => {
    const text = visits(30);
    // Version 0.27 held out the same rows as it does for another column.
    const first = await open(isLegacy ? visits(30, 'other') : text, { columns: isLegacy ? { other: 'drop' } : {} });
    const next = await open(text, { reference: modelOf(first) });
    expect(samplesOf(next, next.test)).toEqual(samplesOf(first, first.test));
    expect(next.warnings).toEqual(isLegacy ? [expect.stringContaining('too high for a new patient_id')] : []);
    expect(await isTrainingData('/data', memoryDisk({ 'some.csv': text }), modelOf(first))).toBe(true);
  },
);
