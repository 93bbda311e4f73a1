import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Overview } from '../../bin/data/overview.ts';
import { murmurInProcess } from './in-process.ts';

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-data-columns-'));
  const rows = Array.from({ length: 60 }, (_, row) =>
    [(row * 7) % 60, `0213${row % 3}`, row % 4, row === 10 ? 9999 : 60 + (row % 17), row % 2 ? 'yes' : 'no'].join(','),
  );
  await writeFile(join(folder, 'table.csv'), `id,zip,site.code,weight,label\n${rows.join('\n')}\n`);
});
afterAll(() => rm(folder, { recursive: true }));

test('murmur data lists the type and role of each column, and warns of extreme values', async () => {
  const { stdout } = await murmurInProcess(['data', 'table.csv'], folder);
  expect(stdout).toMatch(/^id +index +dropped/m);
  expect(stdout).toMatch(/^zip +category +input +3 +"02130", "02131", "02132"$/m);
  expect(stdout).toMatch(/^site\.code +number +input +1 /m);
  expect(stdout).toMatch(/^label +category +target/m);
  expect(stdout).toMatch(/^warning .*table.csv: column "weight": 1 of 60 values .*"9999" at line 12/m);
});

test('--set retypes and drops columns, and --json lists them', async () => {
  const flags = ['--set', 'data.columns.site.code=category', '--set', 'data.columns.weight=drop', '--json'];
  const overview: Overview = JSON.parse((await murmurInProcess(['data', 'table.csv', ...flags], folder)).stdout);
  expect(overview.columns!.map(({ name, role, inputs }) => [name, role, inputs])).toEqual([
    ['id', 'dropped', 0],
    ['zip', 'input', 3],
    ['site.code', 'input', 4],
    ['weight', 'dropped', 0],
    ['label', 'target', 0],
  ]);
  expect(overview).toMatchObject({ shape: [7], warnings: [] });
});

test('an unknown type is refused with the known ones', async () => {
  const { status, stderr } = await murmurInProcess(['data', 'table.csv', '--set', 'data.columns.zip=text'], folder);
  expect(status).toBe(2);
  expect(stderr).toContain('data.columns.zip: expected one of "number", "category"');
});
