import { expect, test } from 'vitest';
import { describeFaults } from '../../../../runner/results/summary/simulation-lines.ts';

test('a long list of faults ends with the number of those that it omits', () => {
  const faults = Array.from({ length: 12 }, (_, peer) => ({ kind: 'crash' as const, peer, atMs: 1000 }));
  expect(describeFaults(faults)).toMatch(/crash of peer 7 at 1.00 s, 4 more$/);
});
