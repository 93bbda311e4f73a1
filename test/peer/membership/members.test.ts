import { beforeEach, describe, expect, test } from 'vitest';
import { SILENT_AFTER_MS } from '../../../peer/membership/failure-detector.ts';
import { MAX_MEMBERS, Members } from '../../../peer/membership/members.ts';
import { sleep } from '../../../src/support/clock.ts';
import { VirtualClock } from '../../../src/support/virtual-clock.ts';
import { MAX_PEERS } from '../../../src/swarm-config.ts';
import { statusOf } from '../../support/status.ts';

let clock: VirtualClock;
let changes: string[];
let members: Members;

beforeEach(() => {
  clock = new VirtualClock();
  changes = [];
  members = new Members(clock, ({ name }, change) => changes.push(`${name} ${change}`));
});

/** A status of a peer that has said hello. */
function heard(name: string, status: Parameters<Members['heard']>[1]): void {
  if (members.get(name) === undefined) members.admit(name);
  members.heard(name, status);
}

test('a peer joins once, by its hello', () => {
  members.admit('a');
  members.admit('a');
  members.heard('a', statusOf('a'));
  expect(changes).toEqual(['a joined']);
  expect(members.live().map(({ name }) => name)).toEqual(['a']);
  expect([members.isLive('a'), members.isLive('nobody')]).toEqual([true, false]);
  expect(members.get('nobody')).toBe(undefined);
});

test('hearsay counts for nothing until its peer says hello, and is bounded by MAX_PEERS', () => {
  for (let n = 0; n < MAX_PEERS + 5; n++) {
    members.heard(`made-up-${n}`, statusOf(`made-up-${n}`, { state: 'ready' }));
    // Whoever goes on talking is kept.
    if (n === 100) members.heard('made-up-0', statusOf('made-up-0', { state: 'ready' }));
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

test('no more than MAX_MEMBERS are kept in mind', () => {
  for (let n = 0; n < MAX_MEMBERS; n++) expect(members.admit(`peer-${n}`)).toBe(true);
  expect([members.admit('another'), members.admit('peer-7')]).toEqual([false, true]);
  expect(members.get('another')).toBeUndefined();
});

test('of hearsay the vector is not kept', () => {
  members.heard('a', statusOf('a', { state: 'finishing', vector: [['b/0000000000000001', 4]] }));
  members.admit('a');
  expect(members.get('a')!.status).toMatchObject({ state: 'finishing', vector: null });
  members.heard('a', statusOf('a', { state: 'finishing', vector: [['b/0000000000000001', 4]] }));
  expect(members.get('a')!.status!.vector).toEqual([['b/0000000000000001', 4]]);
});

test('contributing are this peer and those that are ready, training or finishing, as long as they live', () => {
  expect(members.contributing()).toBe(1);
  members.admit('without status');
  for (const state of ['joining', 'ready', 'training', 'finishing', 'left'] as const) {
    heard(state, statusOf(state, { state }));
  }
  expect(members.contributing()).toBe(4);
  members.disconnected('ready');
  expect(members.contributing()).toBe(3);
});

test('whose connection is lost is silent at once, and back with a new hello', () => {
  members.admit('a');
  members.disconnected('a');
  members.disconnected('a');
  members.disconnected('nobody');
  members.admit('a');
  expect(changes).toEqual(['a joined', 'a silent', 'a back']);
});

test('whoever has left does not come back by an old status, but does as another incarnation', () => {
  heard('a', statusOf('a'));
  heard('a', statusOf('a', { state: 'left' }));
  heard('a', statusOf('a', { state: 'left' }));
  heard('a', statusOf('a'));
  heard('a', statusOf('a', { state: 'left' }));
  expect(members.isLive('a')).toBe(false);
  members.suspectSilent();
  members.disconnected('a');
  heard('a', statusOf('a', { origin: 'a/0000000000000002' }));
  expect(changes).toEqual(['a joined', 'a left', 'a back']);
});

describe('under another origin', () => {
  const under = (incarnation: number, replaced = {}) =>
    heard('a', statusOf('a', { origin: `a/000000000000000${incarnation}`, ...replaced }));

  test('a peer is not gone by what it said before, however often that is repeated', () => {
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

  test('a peer goes on, though an older one was heard of later', () => {
    under(2, { samples: 100 });
    under(1, { samples: 300, state: 'left' });
    under(2, { samples: 100 });
    expect(members.isLive('a')).toBe(false);
    under(2, { samples: 110 });
    expect([members.isLive('a'), members.get('a')!.status!.samples]).toEqual([true, 110]);
  });

  test('of a peer that changes it all the time few last words are kept', () => {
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

test('samples are the most that a peer has told, over all its incarnations', () => {
  heard('a', statusOf('a', { samples: 100 }));
  heard('a', statusOf('a', { samples: 60, origin: 'a/0000000000000002' }));
  expect(members.get('a')!.samples).toBe(100);
});

test('every status and every change of who is live rings', () => {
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

test('another one of the lost comes first each time', () => {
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

test('who is gone without having said so is lost, with where it could be reached', () => {
  for (const name of ['here', 'lost', 'gone']) heard(name, statusOf(name));
  members.admit('unheard');
  for (const name of ['lost', 'gone', 'unheard']) members.disconnected(name);
  heard('gone', statusOf('gone', { state: 'left' }));
  expect(members.lost()).toEqual([{ name: 'lost', addresses: ['/simulated/lost'] }]);
});

describe('where peers need no connection', () => {
  beforeEach(() => {
    members = new Members(clock, ({ name }, change) => changes.push(`${name} ${change}`), true);
  });

  test('who is heard of is a member, live until it falls silent', () => {
    members.heard('a', statusOf('a'));
    expect([members.isLive('a'), members.contributing()]).toEqual([true, 2]);
    members.disconnected('a');
    expect(members.isLive('a')).toBe(true);
    const { generation } = members;
    clock.after(SILENT_AFTER_MS + 1, () => members.suspectSilent());
    return clock.run(sleep(clock, SILENT_AFTER_MS + 2)).then(() => {
      expect(members.isLive('a')).toBe(false);
      expect(members.generation).toBeGreaterThan(generation);
      expect(changes).toEqual(['a joined', 'a silent']);
    });
  });

  test('who has left before is none, and there are no more than MAX_MEMBERS', () => {
    members.heard('gone', statusOf('gone', { state: 'left' }));
    expect(members.get('gone')).toBe(undefined);
    for (let n = 0; n <= MAX_MEMBERS; n++) members.heard(`p${n}`, statusOf(`p${n}`));
    expect([...members.all()]).toHaveLength(MAX_MEMBERS);
  });
});
