import { expect, test } from 'vitest';
import { type EgressEvent, egressOf, SETTLING_MS } from './egress.ts';

const progress = (peer: string, atMs: number, bytesSent: number) =>
  ({ type: 'progress', peer, atMs: SETTLING_MS + atMs, progress: { bytesSent } }) as unknown as EgressEvent;
const finishing = (peer: string, atMs: number) =>
  ({ type: 'finishing', peer, atMs: SETTLING_MS + atMs }) as unknown as EgressEvent;

test('egress is measured from the end of startup until the first peer finishes', () => {
  const events = [
    progress('a', -SETTLING_MS, 0),
    progress('b', 500 - SETTLING_MS, 0),
    progress('a', 1000, 500),
    progress('b', 1000, 0),
    progress('a', 2000, 900),
    progress('b', 3000, 1000),
    finishing('b', 3500),
    progress('a', 4000, 90_000),
  ];
  expect(egressOf(events)).toEqual([400, 500]);
});

test('a peer with a single progress event has no egress', () => {
  expect(egressOf([progress('b', -SETTLING_MS, 0), progress('a', 1000, 500)])).toEqual([]);
});
