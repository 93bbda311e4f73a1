import { expect, test } from 'vitest';
import { FingerTable } from '../../../peer/membership/finger-table.ts';
import { Members } from '../../../peer/membership/members.ts';
import { CHURN_TIMEOUT_MS, Neighbors, STABLE_MS } from '../../../peer/membership/neighbors.ts';
import { guestOf } from '../../support/guest.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';
import { statusOf } from '../../support/status.ts';

test('in the direct topology, a peer discovered through gossip is dialed', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const a = await guestOf(world, 'a');
    const b = await guestOf(world, 'b');
    await a.network.dial('/simulated/b');
    await world.until(() => a.connector.admits('b') && b.connector.admits('a'));
    a.network.disconnect('b');
    await world.until(() => !a.connector.admits('b') && !b.connector.admits('a'));
    // A relayed status message revives the peer before any dial, so it is not listed as lost.
    a.members.onStatus('b', statusOf('b', { samples: 1 }));
    expect(a.members.lost()).toEqual([]);
    const { network, members, connector } = a;
    const exchange = { fingerTable: null, isInUse: () => true };
    const { dialer } = connector;
    const neighbors = new Neighbors({ network, clock: world.clock, members, dialer, exchange }, 2);
    neighbors.maintain([]);
    await world.until(() => a.connector.admits('b'));
    expect(a.happened.slice(-2)).toEqual(['b back', 'admitted b']);
  });
});

/** Sets up a peer with one neighbor in each of three buckets, whose preferred neighbors have since changed. */
async function settling(world: SimulatedWorld) {
  const { clock } = world;
  const { network, connector, dials } = await guestOf(world, 'a');
  const members = new Members(clock, () => {}, true);
  const fingerTable = new FingerTable({ clock, members }, { self: 'a', count: 3, planned: 4 });
  const neighbors = new Neighbors(
    { network, clock, members, dialer: connector.dialer, exchange: { fingerTable, isInUse: () => true } },
    4,
  );
  const tend = async () => {
    neighbors.maintain([]);
    await world.pass(STABLE_MS / 2);
  };
  const names = Array.from({ length: 7 }, (_, n) => `peer-${n}`);
  for (const name of names) await guestOf(world, name);
  const successors = [];
  for (const name of names) {
    members.onStatus(name, statusOf(name, { addresses: [`/simulated/${name}`] }));
    if (fingerTable.buckets()[0]![0] === name) successors.push(name);
    await tend();
  }
  // Beyond the first three, only a new next peer on the ring is dialed at once.
  const wanted = new Set([...names.slice(0, 3), ...successors]);
  expect(wanted.size).toBeGreaterThan(3);
  expect(dials).toHaveLength(wanted.size);
  return { network, members, fingerTable, dials, tend };
}

test('a peer with enough neighbors dials preferred ones once membership is stable', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const { network, fingerTable, tend } = await settling(world);
    for (let n = 0; n < 6; n++) await tend();
    const wanted = fingerTable.buckets().map(([first]) => first!);
    expect(wanted.filter((name) => network.connected.has(name))).toEqual(wanted);
  });
});

test('under constant churn, preferred neighbors are still dialed occasionally', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const { members, dials, tend } = await settling(world);
    const startMs = world.clock.nowMs();
    const { length } = dials;
    for (let n = 0; dials.length === length && n < 100; n++) {
      for (const { name } of members.live()) members.seen(name);
      members.onStatus(`passer-${n}`, statusOf(`passer-${n}`));
      members.onStatus(`passer-${n}`, statusOf(`passer-${n}`, { state: 'left' }));
      await tend();
    }
    const tookMs = world.clock.nowMs() - startMs;
    expect(tookMs).toBeGreaterThan(CHURN_TIMEOUT_MS - 7 * STABLE_MS);
    expect(tookMs).toBeLessThanOrEqual(CHURN_TIMEOUT_MS + STABLE_MS);
  });
});

test('the replacement of a lost peer is found by address, which is then no longer dialed', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const a = await guestOf(world, 'a');
    await guestOf(world, 'heir');
    const { network, members, connector, dials } = a;
    members.admit('b');
    members.onStatus('b', statusOf('b', { addresses: ['/simulated/heir/p2p/b'] }));
    members.disconnected('b');
    const exchange = { fingerTable: null, isInUse: () => true };
    const { dialer } = connector;
    const neighbors = new Neighbors({ network, clock: world.clock, members, dialer, exchange }, 3);
    for (let second = 0; second < 60; second++) {
      neighbors.maintain(['/simulated/a', '/simulated/nobody']);
      await world.pass(1_000);
    }
    expect(connector.admits('heir')).toBe(true);
    const times = (address: string) => dials.filter((dial) => dial.startsWith(`${address} at`)).length;
    // The peer skips its own address, but retries an address that did not answer.
    expect([times('/simulated/heir'), times('/simulated/a')]).toEqual([1, 1]);
    expect(times('/simulated/nobody')).toBeGreaterThan(3);
  });
});
