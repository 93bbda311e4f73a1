import { expect, test } from 'vitest';
import { startupTimeoutMs } from '../../../peer/membership/bootstrap.ts';
import { Members } from '../../../peer/membership/members.ts';
import { agreeOnShard } from '../../../peer/membership/shard-assignment.ts';
import type { PeerState } from '../../../protocols/status/messages.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';
import { statusOf } from '../../support/status.ts';

const never = new AbortController().signal;

function roomOf(world: SimulatedWorld) {
  const members = new Members(world.clock, () => {});
  const hear = (name: string, shard: number | null, state: PeerState = 'joining') => {
    members.admit(name);
    // Increase the sample count, so that each status message is newer.
    members.onStatus(name, statusOf(name, { shard, state, samples: world.clock.nowMs() }));
  };
  const agree = (self: string, planned: number) =>
    agreeOnShard({ clock: world.clock, members }, { self, planned, signal: never });
  return { hear, agree };
}

test('peers take the free shards in name order, regardless of which decides first', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const names = ['b', 'd', 'a', 'c'];
    const decided = new Map<string, number>([['given', 1]]);
    for (const self of names) {
      const { hear, agree } = roomOf(world);
      for (const name of ['given', ...names]) if (name !== self) hear(name, decided.get(name) ?? null);
      decided.set(self, await agree(self, 5));
    }
    expect(Object.fromEntries(decided)).toEqual({ given: 1, a: 0, b: 2, c: 3, d: 4 });
  });
});

test('a peer picks a shard once all planned peers are known, after discovering a running swarm, or on timeout', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const decided: string[] = [];
    const all = roomOf(world);
    const late = roomOf(world);
    const few = roomOf(world);
    void all.agree('a', 2).then((shard) => decided.push(`all ${shard}`));
    void late.agree('a', 4).then((shard) => decided.push(`late ${shard}`));
    void few.agree('a', 4).then((shard) => decided.push(`few ${shard}`));
    late.hear('b', 0, 'training');
    await world.pass(1_000);
    expect(decided).toEqual([]);
    all.hear('b', 0);
    await world.pass(1_000);
    expect(decided).toEqual(['all 1']);
    await world.pass(2_000);
    expect(decided).toEqual(['all 1', 'late 1']);
    await world.pass(startupTimeoutMs(4));
    expect(decided).toEqual(['all 1', 'late 1', 'few 0']);
  });
});
