import { expect, test } from 'vitest';
import { eventLine } from '../../../../runner/results/sinks/peer-lines.ts';

const head = { atMs: Date.UTC(2000, 0, 1, 12), peer: 'self' };

test('a member is identified by its shard and address, or else by its name', () => {
  const silent = { ...head, type: 'member', member: 'other', state: 'silent' } as const;
  const address = '/ip4/10.0.0.2/tcp/4001/p2p/other';
  expect(eventLine({ ...silent, shard: 3, address }, 'accuracy')).toBe(
    `12:00:00  shard 3 at ${address} stopped responding`,
  );
  expect(eventLine({ ...silent, shard: null, address: null }, 'accuracy')).toBe(
    '12:00:00  peer other stopped responding',
  );
});

test('a waiting peer reports the missing shards and the time waited', () => {
  const waiting = { ...head, type: 'waiting', members: 2, planned: 4, shards: [1, 3] } as const;
  expect(eventLine({ ...waiting, waitedSeconds: 10, patienceSeconds: 136 }, 'accuracy')).toBe(
    '12:00:00  waiting for peers: 2 of 4 joined, missing shards 1, 3 (waited 10.0 s of 2 min 16 s)',
  );
});

test("a score is printed in the target's metric", () => {
  const evaluation = {
    ...{ ...head, type: 'evaluation' as const, whole: true, swarmSamples: 4000, tookSeconds: 1, bytesSent: 1 },
    ...{ accuracy: 0.9, latentAccuracy: null, loss: 1.8812 },
  } as const;
  const rest = 'on the whole test set after the swarm trained on 4,000 samples';
  expect(eventLine(evaluation, 'accuracy')).toBe(`12:00:00  accuracy 90.00 % ${rest}`);
  expect(eventLine(evaluation, 'loss')).toBe(`12:00:00  loss 1.88 ${rest}`);
});
