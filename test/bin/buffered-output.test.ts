import { expect, test } from 'vitest';
import { BufferedOutput } from '../../bin/buffered-output.ts';

test('many rows take few writes, and none is lost when the work fails', () => {
  const writes: string[] = [];
  const rows = Array.from({ length: 30_000 }, (_, row) => `${row}\n`);
  expect(() => {
    using output = new BufferedOutput({ write: (text) => writes.push(text) });
    for (const row of rows) output.write(row);
    throw new Error('broken input');
  }).toThrow('broken input');
  expect(writes.join('')).toBe(rows.join(''));
  expect(writes.length).toBeGreaterThan(2);
  expect(writes.length).toBeLessThan(rows.length / 2);
});
