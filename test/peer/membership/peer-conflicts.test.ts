import { expect, test } from 'vitest';
import { EventReporter } from '../../../peer/events/event-reporter.ts';
import { Members } from '../../../peer/membership/members.ts';
import { PeerConflicts } from '../../../peer/membership/peer-conflicts.ts';
import { OwnShard } from '../../../peer/membership/shard-assignment.ts';
import type { Status } from '../../../protocols/status/messages.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';
import { statusOf } from '../../support/status.ts';

/** Sets up a peer with shard 0 and collects its warnings. */
function peerAmong(world: SimulatedWorld, planned: number) {
  const members = new Members(world.clock, () => {});
  const warnings: string[] = [];
  const emit = (event: object) => 'message' in event && warnings.push(`${event.message}`);
  const reporter = new EventReporter(world.clock, { self: 'a', emit });
  const conflicts = new PeerConflicts(members, reporter, { planned, shard: new OwnShard(0) });
  const hear = (name: string, said: Partial<Status>) => {
    members.admit(name);
    // Increase the sample count, so that each status message is newer.
    members.onStatus(name, statusOf(name, { samples: world.clock.nowMs(), ...said }));
    conflicts.checkData(name);
  };
  const look = () => {
    conflicts.checkShards(world.clock.nowMs());
    return warnings.splice(0);
  };
  return { conflicts, hear, look };
}

test('a shared shard is reported once, within seconds, if another shard is unassigned', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const { hear, look } = peerAmong(world, 3);
    hear('b', { shard: 0 });
    hear('c', { shard: 1 });
    // The other peer could be a predecessor that has just crashed.
    expect(look()).toEqual([]);
    await world.pass(10_000);
    expect(look()).toEqual([]);
    hear('b', { shard: 0 });
    expect(look()).toEqual([expect.stringMatching(/^shard 0 at \/simulated\/b .*no peer is training on shard 2;/)]);
    expect(look()).toEqual([]);
  });
});

test('a surplus peer shares a shard without a warning', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const { hear, look } = peerAmong(world, 2);
    for (let second = 0; second < 10; second++) {
      hear('b', { shard: 0 });
      hear('c', { shard: 1 });
      expect(look()).toEqual([]);
      await world.pass(1_000);
    }
  });
});

test('a different data set is reported once, as soon as both peers have loaded theirs', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const { conflicts, hear, look } = peerAmong(world, 3);
    const mine = '0'.repeat(16);
    const other = '1'.repeat(16);
    hear('b', { shard: 1, dataDigest: other });
    expect(look()).toEqual([]);
    conflicts.dataDigest = mine;
    hear('c', { shard: 2, dataDigest: mine });
    hear('d', { shard: 2, dataDigest: null });
    expect(look()).toEqual([]);
    for (let times = 0; times < 2; times++) hear('b', { shard: 1, dataDigest: other });
    expect(look()).toEqual([
      expect.stringMatching(/^shard 1 at \/simulated\/b has different data than this peer; .*--data/),
    ]);
  });
});
