import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  authorOf,
  isOnArc,
  MAX_CACHED_AUTHORS,
  RING_SIZE,
  ringDistance,
  ringPosition,
  type Scope,
  sameScope,
  scopesOverlap,
  scopeTest,
} from '../../../protocols/updates/scope.ts';

const names = fc.stringMatching(/^[a-z0-9]{1,6}$/);
const places = fc.nat({ max: RING_SIZE - 1 });
const scopes: fc.Arbitrary<Scope> = fc.oneof(
  fc.array(names, { maxLength: 6 }),
  fc.record({ arc: fc.record({ from: places, to: places }), but: fc.array(names, { maxLength: 6 }) }),
);

describe('the ring', () => {
  test('spreads out similar names', () => {
    const quarters = [0, 0, 0, 0];
    for (let n = 0; n < 1000; n++) quarters[Math.floor((4 * ringPosition(`peer-${n}`)) / RING_SIZE)]!++;
    for (const quarter of quarters) expect(Math.abs(quarter - 250)).toBeLessThan(60);
  });

  test('has a clockwise arc between any two positions', async () => {
    expect(isOnArc({ from: RING_SIZE - 2, to: 3 }, 2)).toBe(true);
    expect(isOnArc({ from: RING_SIZE - 2, to: 3 }, 3)).toBe(false);
    expect(isOnArc({ from: 7, to: 7 }, 6)).toBe(true);
    await fc.assert(
      fc.property(places, places, places, (from, to, place) => {
        const parted = isOnArc({ from, to }, place) !== isOnArc({ from: to, to: from }, place);
        expect(parted || from === to).toBe(true);
        expect((from + ringDistance(from, to)) % RING_SIZE).toBe(to);
      }),
    );
  });
});

describe('scopes', () => {
  test('that share a peer overlap, in either order', async () => {
    await fc.assert(
      fc.property(scopes, scopes, fc.array(names, { minLength: 1 }), (one, other, peers) => {
        const inOne = scopeTest(one, 'self');
        const inOther = scopeTest(other, 'self');
        if (peers.some((peer) => inOne(peer) && inOther(peer))) expect(scopesOverlap(one, other, 'self')).toBe(true);
        expect(scopesOverlap(one, other, 'self')).toBe(scopesOverlap(other, one, 'self'));
      }),
    );
  });

  test('by arc exclude the listed peers and the receiver, which a list may still include', () => {
    const all = { from: 5, to: 5 };
    const holds = scopeTest({ arc: all, but: ['b'] }, 'self');
    expect(['a', 'b', 'self'].map(holds)).toEqual([true, false, false]);
    expect(scopeTest(['self'], 'self')('self')).toBe(true);
    expect(scopesOverlap({ arc: all, but: ['b'] }, ['b'], 'self')).toBe(false);
    expect(scopesOverlap({ arc: all, but: ['b'] }, ['a', 'b'], 'self')).toBe(true);
  });

  test('are compared by value', async () => {
    await fc.assert(
      fc.property(scopes, scopes, (one, other) => {
        expect(sameScope(one, structuredClone(one))).toBe(true);
        expect(sameScope(one, other)).toBe(JSON.stringify(one) === JSON.stringify(other));
      }),
    );
  });
});

const originOf = (peer: string) => `${peer}/0000000000000001`;

test('authors are cached, and recomputed after the cache overflows', () => {
  const found = authorOf(originOf('a'));
  expect(found).toEqual({ peer: 'a', place: ringPosition('a') });
  expect(authorOf(originOf('a'))).toBe(found);
  for (let n = 0; n < MAX_CACHED_AUTHORS; n++) expect(authorOf(originOf(`other-${n}`)).peer).toBe(`other-${n}`);
  expect(authorOf(originOf('a'))).not.toBe(found);
  expect(authorOf(originOf('a'))).toEqual(found);
});
