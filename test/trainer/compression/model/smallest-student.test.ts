import { expect, test } from 'vitest';
import { smallestStudent } from '../../../../trainer/compression/model/smallest-student.ts';

test.each([
  [0, [2828, 1682, 1297], 1297],
  [2500, [2828, 1682, 2181], 2828],
  [3000, [2828, 4756, 3667], 3667],
  [7000, [2828, 4756, 6168], null],
])('if a student needs %i of 8,000 bytes, the sizes %j are tried', async (needed, sizes, smallest) => {
  const tried: number[] = [];
  const found = await smallestStudent(8000, async (bytes) => {
    tried.push(bytes);
    return bytes >= needed ? bytes : null;
  });
  expect([tried, found]).toEqual([sizes, smallest]);
});
