import { expect, test } from 'vitest';
import { openFiles, parquet } from './open-files.ts';

const part = parquet('labeled');
const JOB = '20668250e85249d39d1e90a302a2d623';

test.each([`${JOB}-0.parquet`, 'part.3.parquet', 'part-00001-7f3c.c000.snappy.parquet', 'data_0.parquet'])(
  'key=value folders with files like %s are one table with that column',
  async (name) => {
    const cities = ['Lima', 'New%20York', '__HIVE_DEFAULT_PARTITION__'];
    const { train, test, preparation } = await openFiles(
      Object.fromEntries(cities.map((city, at) => [`year=${2020 + at}/city=${city}/${name}`, part])),
    );
    expect(train.count + test.count).toBe(36);
    expect(preparation!.input).toMatchObject({
      target: 'label',
      columns: [
        { name: 'year', kind: 'number' },
        { name: 'city', values: ['Lima', 'New York'], missing: true },
        { name: 'x' },
      ],
    });
  },
);

test.each(['split=SPLIT/city=CITY', 'city=CITY/split=SPLIT', 'SPLIT/city=CITY'])(
  '%s has its splits',
  async (layout) => {
    const path = (split: string, city: string) =>
      `${layout.replace('SPLIT', split).replace('CITY', city)}/part-0.parquet`;
    const files = { [path('train', 'a')]: part, [path('train', 'b')]: part, [path('test', 'b')]: part };
    expect(await openFiles(files)).toMatchObject({ train: { count: 24 }, test: { count: 12 }, sampleShape: [3] });
  },
);

test('the target may be in the names of the folders', async () => {
  const rows = 'a,b\n1,2\n2,5\n3,4\n';
  const { preparation } = await openFiles({ 'label=no/part-0.csv': rows, 'label=yes/part-0.csv': rows });
  expect(preparation!.outputs).toEqual(['no', 'yes']);
});

test('tables that a user has named are not partitions', async () => {
  const copies = { 'seed=1/train.parquet': part, 'seed=2/train.parquet': part };
  await expect(openFiles(copies)).rejects.toThrow('holds 2 data sets');
});

test('a partitioned Delta table is refused', async () => {
  const files = { 'city=a/part-0.parquet': part, 'city=b/part-0.parquet': part, '_delta_log/0.crc': '' };
  await expect(openFiles(files)).rejects.toThrow('is a Delta Lake table');
});
