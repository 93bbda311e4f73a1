import { expect, test } from 'vitest';
import { ratioTable } from '../../benchmarks/features/ratio-table.ts';

test('the worst ratio comes first, and each side counts its best time', () => {
  const table = ratioTable([
    { feature: 'list', input: '', seconds: 9 },
    { feature: 'load', input: 'small', seconds: 0.001, rival: { name: 'other', seconds: 0.002 } },
    { feature: 'save', input: 'large', seconds: 6, rival: { name: 'other', seconds: 1, importSeconds: 0.25 } },
    { feature: 'save', input: 'large', seconds: 3, rival: { name: 'other', seconds: 2, importSeconds: 0.5 } },
  ]);
  expect(table.split('\n').slice(2)).toEqual([
    '| save | large | 3 s | other | 1 s (250 ms) | 3 |',
    '| load | small | 1 ms | other | 2 ms | 0.5 |',
    '| list |  | 9 s | none |  |  |',
  ]);
});
