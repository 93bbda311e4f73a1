import { expect, test } from 'vitest';
import { EventReporter } from '../../../peer/events/event-reporter.ts';
import { Members } from '../../../peer/membership/members.ts';
import { PeerConflicts } from '../../../peer/membership/peer-conflicts.ts';
import { OwnShard } from '../../../peer/membership/shard-assignment.ts';
import type { PeerState, Status } from '../../../protocols/status/messages.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';
import { statusOf } from '../../support/status.ts';

const MINE = '0'.repeat(16);
const OTHER = '1'.repeat(16);

/** Sets up the peer `m` with shard 0. */
function peerAmong(planned: number, ownState: PeerState = 'joining') {
  const world = new SimulatedWorld();
  const { clock } = world;
  const members = new Members(clock, () => {});
  const warnings: string[] = [];
  const expelled: string[] = [];
  const emit = (event: object) => 'message' in event && warnings.push(`${event.message}`);
  const reporter = new EventReporter(clock, { self: 'm', emit });
  const conflicts = new PeerConflicts(
    { clock, members, reporter, expel: (peer) => expelled.push(peer) },
    { self: 'm', planned, shard: new OwnShard(0) },
  );
  conflicts.dataDigest = MINE;
  const hear = (name: string, said: Partial<Status>) => {
    members.admit(name);
    members.onStatus(name, statusOf(name, { state: 'ready', ...said }));
    conflicts.onStatus(name, ownState);
  };
  return { world, conflicts, hear, warnings, expelled };
}

test.each([
  ['b', 'ready'],
  ['z', 'training'],
] as const)('a shard that %s holds while %s is refused within seconds, if another is free', (name, state) => {
  const { world, conflicts, hear } = peerAmong(3);
  return world.run(async () => {
    hear(name, { shard: 0, state });
    hear('c', { shard: 1 });
    expect(conflicts.mayStart(false)).toBe(false);
    await world.pass(2_000);
    hear(name, { shard: 0, state });
    expect(() => conflicts.mayStart(false)).toThrow(/^shard 0: is taken by .*no peer is training on shard 2;/);
    expect(conflicts.mayStart(true)).toBe(true);
  });
});

test('a peer takes the shard of one that has crashed', () => {
  const { world, conflicts, hear } = peerAmong(3);
  return world.run(async () => {
    hear('b', { shard: 0, state: 'training' });
    expect(conflicts.mayStart(false)).toBe(false);
    await world.pass(20_000);
    expect(conflicts.mayStart(false)).toBe(true);
  });
});

test('a surplus peer shares a shard, and the lower ID keeps one', () => {
  const surplus = peerAmong(2);
  surplus.hear('b', { shard: 0 });
  surplus.hear('c', { shard: 1 });
  expect(surplus.conflicts.mayStart(false)).toBe(true);
  const lower = peerAmong(2);
  lower.hear('z', { shard: 0 });
  expect(lower.conflicts.mayStart(false)).toBe(true);
});

test('other data stops a starting peer, unless the running swarm has the same as this peer', () => {
  const { conflicts, hear } = peerAmong(4);
  hear('d', { shard: 3, dataDigest: null });
  expect(conflicts.mayStart(false)).toBe(true);
  hear('b', { shard: 1, dataDigest: OTHER });
  expect(() => conflicts.mayStart(true)).toThrow(
    /shard 1 at \/simulated\/b has different data than this peer; .*--data/,
  );
  hear('c', { shard: 2, dataDigest: MINE, state: 'training' });
  expect(conflicts.mayStart(false)).toBe(true);
});

test('a training peer reports other data once, and expels a peer that trains on it', () => {
  const { hear, warnings, expelled } = peerAmong(2, 'training');
  hear('b', { shard: 1, dataDigest: OTHER });
  expect(expelled).toEqual([]);
  hear('b', { shard: 1, dataDigest: OTHER, state: 'training' });
  expect(expelled).toEqual(['b']);
  expect(warnings).toEqual([expect.stringMatching(/^rejected peer b: .*different data/)]);
});
