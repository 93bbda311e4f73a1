import { expect, test } from 'vitest';
import { EventReporter } from '../../../peer/events/event-reporter.ts';
import type { PeerEvent } from '../../../peer/events/events.ts';
import { Bootstrap, startupTimeoutMs, WAITING_MS } from '../../../peer/membership/bootstrap.ts';
import { statusMaxIntervalMs } from '../../../protocols/status/constants.ts';
import { failureOf } from '../../support/failures.ts';
import { type Guest, guestOf } from '../../support/guest.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';
import { statusOf } from '../../support/status.ts';

const never = new AbortController().signal;
const bootstrapOf = (
  world: SimulatedWorld,
  guest: Guest,
  planned: number,
  { byGossip = false, emit = (_event: PeerEvent) => {}, arePeersStarting = (): boolean => false } = {},
) => {
  const reporter = new EventReporter(world.clock, { self: guest.network.self, emit });
  const components = { ...guest, clock: world.clock, reporter, arePeersStarting, feeds: { isCaughtUp: () => true } };
  return new Bootstrap(components, { planned, shard: () => 0, byGossip, signal: never });
};

test.each([4, 64])(
  'with %i planned peers, joining times out after the startup timeout and reports its progress',
  (planned) => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const guest = await guestOf(world, 'a');
      const startMs = world.clock.nowMs();
      const events: PeerEvent[] = [];
      const bootstrap = bootstrapOf(world, guest, planned, { emit: (event) => events.push(event) });
      await failureOf(bootstrap.join(['/simulated/nobody']), 'JOIN_FAILED');
      expect(world.clock.nowMs() - startMs).toBe(startupTimeoutMs(planned));
      expect(events[0]).toMatchObject({ type: 'waiting', members: 1, planned, waitedSeconds: WAITING_MS / 1000 });
      expect(events).toHaveLength(Math.ceil(startupTimeoutMs(planned) / WAITING_MS) - 1);
    });
  },
);

test('no timeout applies while the missing peers are known to be starting', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const untilMs = world.clock.nowMs() + 3.5 * startupTimeoutMs(2);
    const bootstrap = bootstrapOf(world, await guestOf(world, 'a'), 2, {
      arePeersStarting: () => world.clock.nowMs() < untilMs,
    });
    await failureOf(bootstrap.join(['/simulated/nobody']), 'JOIN_FAILED');
    expect(world.clock.nowMs()).toBe(untilMs + startupTimeoutMs(2) / 2);
  });
});

test('joins a late peer, whichever side dials', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const guest = await guestOf(world, 'a');
    const joining = bootstrapOf(world, guest, 2).join(['/simulated/nobody', '/simulated/b']);
    await world.pass(60_000);
    const other = await guestOf(world, 'b');
    await joining;
    expect(guest.happened).toEqual(['b joined', 'admitted b']);
    const waiting = bootstrapOf(world, await guestOf(world, 'c'), 2).join(['/simulated/nobody']);
    await other.network.dial('/simulated/c');
    await waiting;
  });
});

test('a peer whose only join address is its own becomes the first peer', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const a = await guestOf(world, 'a');
    const b = await guestOf(world, 'b');
    await bootstrapOf(world, a, 2).join(['/simulated/a']);
    expect(world.clock.nowMs()).toBeLessThan(1_000);
    const addresses = ['/simulated/a', '/simulated/b'];
    await Promise.all([a, b].map((guest) => bootstrapOf(world, guest, 2).join(addresses)));
    expect([a.connector.admits('b'), b.connector.admits('a')]).toEqual([true, true]);
  });
});

test('a peer that never becomes ready is reported with its shard and address', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const guest = await guestOf(world, 'a');
    const events: PeerEvent[] = [];
    const meeting = bootstrapOf(world, guest, 3, { emit: (event) => events.push(event) }).waitForPeers(() => {});
    guest.members.admit('b');
    guest.members.onStatus('b', statusOf('b', { state: 'joining', shard: 2 }));
    await meeting;
    expect(events.filter(({ type }) => type === 'waiting')[0]).toMatchObject({ members: 2, shards: [1, 2] });
    const late = events.flatMap((event) => (event.type === 'warning' ? [event.message] : []));
    expect(late).toEqual([expect.stringMatching(/^shard 2 at \/simulated\/b /)]);
  });
});

test.each([4, 64])('the startup timeout grows with the number of planned peers (%i)', (planned) => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const guest = await guestOf(world, 'a');
    const startMs = world.clock.nowMs();
    expect(await bootstrapOf(world, guest, planned).waitForPeers(() => {})).toBe(false);
    expect(world.clock.nowMs() - startMs).toBe(startupTimeoutMs(planned));
  });
});

test('startup waits until all peers are ready or one is training', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const guest = await guestOf(world, 'a');
    const { members } = guest;
    const [all, some] = [3, 9].map((planned) => bootstrapOf(world, guest, planned).waitForPeers(() => {}));
    const met: string[] = [];
    void all!.then(() => met.push('all'));
    void some!.then(() => met.push('some'));
    for (const name of ['b', 'c']) {
      members.admit(name);
      await world.pass(1);
      expect(met).toEqual([]);
      members.onStatus(name, statusOf(name, { state: 'ready' }));
    }
    await world.pass(1);
    expect(met).toEqual(['all']);
    members.onStatus('b', statusOf('b', { state: 'training' }));
    await world.pass(1);
    expect(met).toEqual(['all', 'some']);
    expect(await Promise.all([all, some])).toEqual([true, true]);
  });
});

test('in the gossip topology, a peer that sees training begin waits for all status messages', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const guest = await guestOf(world, 'a');
    const { members } = guest;
    const [few, many] = [3, 9].map((planned) =>
      bootstrapOf(world, guest, planned, { byGossip: true }).waitForPeers(() => {}),
    );
    const met: string[] = [];
    void few!.then(() => met.push('few'));
    void many!.then(() => met.push('many'));
    const hear = async (name: string, state: 'ready' | 'training') => {
      members.admit(name);
      members.onStatus(name, statusOf(name, { state }));
      await world.pass(1);
    };
    await hear('b', 'training');
    expect(met).toEqual([]);
    await hear('c', 'ready');
    expect(met).toEqual(['few']);
    await world.pass(statusMaxIntervalMs(9) - 5);
    await hear('b', 'training');
    expect(met).toEqual(['few']);
    await world.pass(5);
    await hear('b', 'training');
    expect(met).toEqual(['few', 'many']);
  });
});
