import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { MAX_TOTAL, sequencesByPeer, VersionVector } from '../../../src/sum/version-vector.ts';

test('classifies updates as next, covered, gap or straddling', () => {
  const vector = new VersionVector([['o', 5]]);
  expect(vector.classify('o', 5, 6)).toBe('next');
  expect(vector.classify('o', 3, 5)).toBe('covered');
  expect(vector.classify('o', 6, 7)).toBe('gap');
  expect(vector.classify('o', 4, 6)).toBe('straddles');
  expect(vector.classify('other', 0, 1)).toBe('next');
});

test('covering is a partial order, and equality is covering both ways', async () => {
  const vector = fc
    .array(fc.tuple(fc.constantFrom('a', 'b', 'c'), fc.integer({ min: 1, max: 4 })))
    .map((entries) => new VersionVector(entries));
  await fc.assert(
    fc.property(vector, vector, (a, b) => {
      expect(a.equals(b)).toBe(JSON.stringify([...a.entries()].sort()) === JSON.stringify([...b.entries()].sort()));
      expect(a.equals(new VersionVector(a.entries()))).toBe(true);
      const join = new VersionVector(a.entries());
      for (const [origin, sequence] of b.entries()) if (join.get(origin) < sequence) join.advance(origin, sequence);
      expect(join.covers(a) && join.covers(b)).toBe(true);
    }),
  );
});

test('replacing the entries updates the total', () => {
  const vector = new VersionVector([
    ['a', 5],
    ['b', 7],
  ]);
  expect(vector.total()).toBe(12);
  vector.replace(new VersionVector([['c', 3]]).entries());
  expect([[...vector.entries()], vector.get('a'), vector.total()]).toEqual([[['c', 3]], 0, 3]);
});

test('the total is capped for any claimed sequence number', () => {
  const vector = new VersionVector([['rogue', MAX_TOTAL]]);
  vector.advance('honest', 3);
  expect(vector.total()).toBe(MAX_TOTAL);
});

test('sequences are summed over the incarnations of a peer', () => {
  const vector = [
    ['a/0000000000000001', 3],
    ['b/0000000000000001', 4],
    ['a/0000000000000002', 5],
  ] as const;
  expect(sequencesByPeer(vector)).toEqual({ a: 8, b: 4 });
});
