import { describe, expect, test } from 'vitest';
import type { Connector } from '../../../peer/membership/connector.ts';
import { Expulsions, type ExpulsionsComponents } from '../../../peer/membership/expulsions.ts';
import { statusOf } from '../../support/status.ts';

/** Sets up peer `me` in a swarm of five, with a way to feed it the other peers' votes. */
function court() {
  const votes = new Map<string, readonly string[]>(['a', 'b', 'c', 'd'].map((name) => [name, []]));
  const happened: string[] = [];
  const components = {
    members: { all: () => [...votes].map(([name, accused]) => ({ name, status: { ...statusOf(name), accused } })) },
    connector: { expel: (peer: string) => happened.push(`expelled ${peer}`) } as unknown as Connector,
    reporter: { warn: (code: string) => happened.push(code) },
  } as unknown as ExpulsionsComponents;
  const announce = () => happened.push('announced');
  return { votes, happened, expulsions: new Expulsions(components, { self: 'me', planned: 5, announce }) };
}

describe('a peer is expelled', () => {
  test('by more than half of the planned peers, once', () => {
    const { votes, happened, expulsions } = court();
    expulsions.accuse(['d']);
    votes.set('a', ['d']);
    expect(expulsions.decide()).toEqual([]);
    votes.set('b', ['d']);
    expect(expulsions.decide()).toEqual(['d']);
    expect(expulsions.decide()).toEqual([]);
    expect(happened).toEqual(['announced', 'PEER_EXPELLED', 'expelled d']);
  });

  test('not by two peers that repeat their accusation', () => {
    const { votes, expulsions } = court();
    votes.set('c', ['a', 'a', 'a', 'b']);
    votes.set('d', ['a', 'a', 'b', 'b']);
    expect(expulsions.decide()).toEqual([]);
  });

  test('and stays accused, because other peers may not have voted yet', () => {
    const { votes, expulsions } = court();
    expulsions.accuse(['d']);
    for (const peer of ['a', 'b']) votes.set(peer, ['d']);
    expulsions.decide();
    expulsions.accuse([]);
    expect(expulsions.accused).toEqual(['d']);
  });

  test('and gets a warning itself', () => {
    const { votes, happened, expulsions } = court();
    for (const peer of ['a', 'b', 'c']) votes.set(peer, ['me']);
    expect(expulsions.decide()).toEqual([]);
    expect(happened).toEqual(['EXPELLED']);
  });
});
