import { expect, test } from 'vitest';
import { FingerTable } from '../../../peer/membership/finger-table.ts';
import { Members } from '../../../peer/membership/members.ts';
import { CALM_MS, CHURN_PATIENCE_MS, Neighbors } from '../../../peer/membership/neighbors.ts';
import { guestOf } from '../../support/guest.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';
import { statusOf } from '../../support/status.ts';

test('who is heard of by others and not connected is dialed, where everybody is to be connected', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const [a, b] = [await guestOf(world, 'a'), await guestOf(world, 'b')];
    await a.network.dial('/simulated/b');
    await world.until(() => a.connector.admits('b') && b.connector.admits('a'));
    a.network.disconnect('b');
    await world.until(() => !a.connector.admits('b') && !b.connector.admits('a'));
    // By a third peer, before anybody has dialed: it is live again, and was never lost for long.
    a.members.heard('b', statusOf('b', { samples: 1 }));
    expect(a.members.lost()).toEqual([]);
    const { network, members, connector } = a;
    const exchange = { fingerTable: null, isInUse: () => true };
    const { dialer } = connector;
    const neighbors = new Neighbors({ network, clock: world.clock, members, dialer, exchange }, 2);
    neighbors.tend([]);
    await world.until(() => a.connector.admits('b'));
    expect(a.happened.slice(-2)).toEqual(['b back', 'admitted b']);
  });
});

/** A peer that has found one neighbor for each of three classes while others came, and prefers others by now. */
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
    neighbors.tend([]);
    await world.pass(CALM_MS / 2);
  };
  const names = Array.from({ length: 7 }, (_, n) => `peer-${n}`);
  for (const name of names) await guestOf(world, name);
  for (const name of names) {
    members.heard(name, statusOf(name, { addresses: [`/simulated/${name}`] }));
    await tend();
  }
  expect(dials).toHaveLength(3);
  return { network, members, fingerTable, dials, tend };
}

test('who has neighbors enough looks for better ones once nobody comes any more', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const { network, fingerTable, tend } = await settling(world);
    for (let n = 0; n < 6; n++) await tend();
    const wanted = fingerTable.classes().map(([first]) => first!);
    expect(wanted.filter((name) => network.connected.has(name))).toEqual(wanted);
  });
});

test('where somebody comes and goes all the time it looks for them now and then all the same', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const { members, dials, tend } = await settling(world);
    const startMs = world.clock.nowMs();
    for (let n = 0; dials.length === 3 && n < 100; n++) {
      for (const { name } of members.live()) members.seen(name);
      members.heard(`passer-${n}`, statusOf(`passer-${n}`));
      members.heard(`passer-${n}`, statusOf(`passer-${n}`, { state: 'left' }));
      await tend();
    }
    const tookMs = world.clock.nowMs() - startMs;
    expect(tookMs).toBeGreaterThan(CHURN_PATIENCE_MS - 7 * CALM_MS);
    expect(tookMs).toBeLessThanOrEqual(CHURN_PATIENCE_MS + CALM_MS);
  });
});

test('where a peer is missing, whoever has taken its place is found by its address alone, and called no more then', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const [a] = [await guestOf(world, 'a'), await guestOf(world, 'heir')];
    const { network, members, connector, dials } = a;
    members.admit('b');
    members.heard('b', statusOf('b', { addresses: ['/simulated/heir/p2p/b'] }));
    members.disconnected('b');
    const exchange = { fingerTable: null, isInUse: () => true };
    const { dialer } = connector;
    const neighbors = new Neighbors({ network, clock: world.clock, members, dialer, exchange }, 3);
    for (let second = 0; second < 60; second++) {
      neighbors.tend(['/simulated/a', '/simulated/nobody']);
      await world.pass(1_000);
    }
    expect(connector.admits('heir')).toBe(true);
    const times = (address: string) => dials.filter((dial) => dial.startsWith(`${address} at`)).length;
    // Its own address is no other peer's; an address where nobody was may be somebody's by now.
    expect([times('/simulated/heir'), times('/simulated/a')]).toEqual([1, 1]);
    expect(times('/simulated/nobody')).toBeGreaterThan(3);
  });
});
