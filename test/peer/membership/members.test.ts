import { beforeEach, describe, expect, test } from 'vitest';
import { SILENT_AFTER_MS } from '../../../peer/membership/failure-detector.ts';
import { MAX_MEMBERS, Members } from '../../../peer/membership/members.ts';
import { MAX_PEERS } from '../../../src/config/swarm-config.ts';
import { sleep } from '../../../src/system/clock.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';
import { statusOf } from '../../support/status.ts';

let clock: VirtualClock;
let changes: string[];
let members: Members;

beforeEach(() => {
  clock = new VirtualClock();
  changes = [];
  members = new Members(clock, ({ name }, change) => changes.push(`${name} ${change}`));
});

/** Delivers a status message from an admitted peer. */
function heard(name: string, status: Parameters<Members['onStatus']>[1]): void {
  if (members.get(name) === undefined) members.admit(name);
  members.onStatus(name, status);
}

test('a peer joins once, through the handshake', () => {
  members.admit('a');
  members.admit('a');
  members.onStatus('a', statusOf('a'));
  expect(changes).toEqual(['a joined']);
  expect(members.live().map(({ name }) => name)).toEqual(['a']);
  expect([members.isLive('a'), members.isLive('nobody')]).toEqual([true, false]);
  expect(members.get('nobody')).toBe(undefined);
});

test('status messages are held until the handshake, for at most MAX_PEERS peers', () => {
  for (let n = 0; n < MAX_PEERS + 5; n++) {
    members.onStatus(`made-up-${n}`, statusOf(`made-up-${n}`, { state: 'ready' }));
    // A peer that keeps sending is not evicted.
    if (n === 100) members.onStatus('made-up-0', statusOf('made-up-0', { state: 'ready' }));
  }
  expect([...members.all()]).toEqual([]);
  expect(members.contributing()).toBe(1);
  members.admit(`made-up-${MAX_PEERS + 4}`);
  expect(members.contributing()).toBe(2);
  members.admit('made-up-0');
  expect(members.contributing()).toBe(3);
  for (const n of [1, 2, 3, 4, 5]) members.admit(`made-up-${n}`);
  expect([1, 5, 6].map((n) => members.get(`made-up-${n}`)?.status)).toEqual([null, null, undefined]);
  members.admit('made-up-6');
  expect(members.get('made-up-6')!.status?.state).toBe('ready');
});

test('the table holds at most MAX_MEMBERS peers', () => {
  for (let n = 0; n < MAX_MEMBERS; n++) expect(members.admit(`peer-${n}`)).toBe(true);
  expect([members.admit('another'), members.admit('peer-7')]).toEqual([false, true]);
  expect(members.get('another')).toBeUndefined();
});

test('a held status message loses its version vector', () => {
  members.onStatus('a', statusOf('a', { state: 'finishing', vector: [['b/0000000000000001', 4]] }));
  members.admit('a');
  expect(members.get('a')!.status).toMatchObject({ state: 'finishing', vector: null });
  members.onStatus('a', statusOf('a', { state: 'finishing', vector: [['b/0000000000000001', 4]] }));
  expect(members.get('a')!.status!.vector).toEqual([['b/0000000000000001', 4]]);
});

test('contributing peers are this one and the live peers that are ready, training or finishing', () => {
  expect(members.contributing()).toBe(1);
  members.admit('without status');
  for (const state of ['joining', 'ready', 'training', 'finishing', 'left'] as const) {
    heard(state, statusOf(state, { state }));
  }
  expect(members.contributing()).toBe(4);
  members.disconnected('ready');
  expect(members.contributing()).toBe(3);
});

test('a disconnected peer is suspected immediately, and recovers with a new handshake', () => {
  members.admit('a');
  members.disconnected('a');
  members.disconnected('a');
  members.disconnected('nobody');
  members.admit('a');
  expect(changes).toEqual(['a joined', 'a silent', 'a back']);
});

test('a status message that was in transit does not revive a disconnected peer, but a later one does', async () => {
  const pass = (ms: number) => clock.run(sleep(clock, ms));
  const sentAt = (ms: number) => heard('a', statusOf('a', { sentAtMs: 7_000 + ms, samples: ms }));
  sentAt(0);
  await pass(1_000);
  members.disconnected('a');
  await pass(300);
  sentAt(990);
  expect([members.isLive('a'), members.get('a')!.samples]).toEqual([false, 990]);
  sentAt(1_200);
  expect(changes).toEqual(['a joined', 'a silent', 'a back']);
});

test('a departed peer is revived by a new incarnation, but not by an old status message', () => {
  heard('a', statusOf('a'));
  heard('a', statusOf('a', { state: 'left' }));
  heard('a', statusOf('a', { state: 'left' }));
  heard('a', statusOf('a'));
  heard('a', statusOf('a', { state: 'left' }));
  expect(members.isLive('a')).toBe(false);
  members.detectFailures();
  members.disconnected('a');
  heard('a', statusOf('a', { origin: 'a/0000000000000002' }));
  expect(changes).toEqual(['a joined', 'a left', 'a back']);
});

describe('after a change of origin', () => {
  const under = (incarnation: number, replaced = {}) =>
    heard('a', statusOf('a', { origin: `a/000000000000000${incarnation}`, ...replaced }));

  test('replayed messages from the old origin do not remove a peer', () => {
    under(1, { samples: 100 });
    under(1, { samples: 100, state: 'left' });
    under(2);
    under(3, { samples: 50 });
    under(1, { samples: 100, state: 'left' });
    under(1, { samples: 90 });
    under(2);
    expect(members.isLive('a')).toBe(true);
    expect(members.get('a')!.status!.origin).toBe('a/0000000000000003');
  });

  test('a peer stays live if a message from an older origin arrives late', () => {
    under(2, { samples: 100 });
    under(1, { samples: 300, state: 'left' });
    under(2, { samples: 100 });
    expect(members.isLive('a')).toBe(false);
    under(2, { samples: 110 });
    expect([members.isLive('a'), members.get('a')!.status!.samples]).toEqual([true, 110]);
  });

  test('only a few past origins are kept per peer', () => {
    for (let n = 0; n < 100; n++) {
      heard('a', statusOf('a', { origin: `a/${n.toString(16).padStart(16, '0')}` }));
    }
    expect(members.get('a')!.past).toHaveLength(8);
  });
});

test('an older status does not undo a newer one', () => {
  heard('a', statusOf('a', { state: 'training', samples: 100 }));
  heard('a', statusOf('a', { state: 'training', samples: 90 }));
  expect(members.get('a')!.status!.samples).toBe(100);
  const finishing = (updates: number) =>
    statusOf('a', { state: 'finishing', samples: 100, applied: { updates, digest: '0'.repeat(32) } });
  heard('a', finishing(4));
  heard('a', statusOf('a', { state: 'training', samples: 100 }));
  heard('a', finishing(3));
  expect(members.get('a')!.status!.applied!.updates).toBe(4);
  heard('a', finishing(5));
  expect(members.get('a')!.status!.applied!.updates).toBe(5);
});

test('the sample count is the highest that a peer has reported in any incarnation', () => {
  heard('a', statusOf('a', { samples: 100 }));
  heard('a', statusOf('a', { samples: 60, origin: 'a/0000000000000002' }));
  expect(members.get('a')!.samples).toBe(100);
});

test('every status message and liveness change notifies listeners', () => {
  let rings = 0;
  const count = () => {
    rings++;
    members.changes.onNext(count);
  };
  members.changes.onNext(count);
  heard('a', statusOf('a'));
  heard('a', statusOf('a'));
  members.disconnected('a');
  members.admit('a');
  heard('a', statusOf('a', { state: 'left' }));
  expect(rings).toBe(6);
});

test('the list of lost peers rotates', () => {
  expect(members.lost()).toEqual([]);
  for (const name of ['a', 'b', 'c']) {
    heard(name, statusOf(name));
    members.disconnected(name);
  }
  const orders = [1, 2, 3, 4].map(() =>
    members
      .lost()
      .map(({ name }) => name)
      .join(''),
  );
  expect(orders).toEqual(['abc', 'bca', 'cab', 'abc']);
});

test('a peer that disappears unannounced is listed as lost, with its addresses', () => {
  for (const name of ['here', 'lost', 'gone']) heard(name, statusOf(name));
  members.admit('unheard');
  for (const name of ['lost', 'gone', 'unheard']) members.disconnected(name);
  heard('gone', statusOf('gone', { state: 'left' }));
  expect(members.lost()).toEqual([{ name: 'lost', addresses: ['/simulated/lost'] }]);
});

describe('in the gossip topology', () => {
  beforeEach(() => {
    members = new Members(clock, ({ name }, change) => changes.push(`${name} ${change}`), true);
  });

  test('a late handshake does not revive a peer that has left, but the status of its next process does', () => {
    members.onStatus('a', statusOf('a'));
    members.onStatus('a', statusOf('a', { state: 'left' }));
    members.admit('a');
    expect(members.isLive('a')).toBe(false);
    members.onStatus('a', statusOf('a', { origin: `${statusOf('a').origin}2` }));
    expect(changes).toEqual(['a joined', 'a left', 'a back']);
  });

  test('a status message makes a peer a member, live until it falls silent', () => {
    members.onStatus('a', statusOf('a'));
    expect([members.isLive('a'), members.contributing()]).toEqual([true, 2]);
    members.disconnected('a');
    expect(members.isLive('a')).toBe(true);
    const { generation } = members;
    clock.after(SILENT_AFTER_MS + 1, () => members.detectFailures());
    return clock.run(sleep(clock, SILENT_AFTER_MS + 2)).then(() => {
      expect(members.isLive('a')).toBe(false);
      expect(members.generation).toBeGreaterThan(generation);
      expect(changes).toEqual(['a joined', 'a silent']);
    });
  });

  test('departed peers are not added, and MAX_MEMBERS applies', () => {
    members.onStatus('gone', statusOf('gone', { state: 'left' }));
    expect(members.get('gone')).toBe(undefined);
    for (let n = 0; n <= MAX_MEMBERS; n++) members.onStatus(`p${n}`, statusOf(`p${n}`));
    expect([...members.all()]).toHaveLength(MAX_MEMBERS);
  });
});
