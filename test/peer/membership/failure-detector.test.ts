import { beforeEach, expect, test } from 'vitest';
import { MAX_CHECK_GAP_MS, SILENT_AFTER_MS, STALLED_AFTER_MS } from '../../../peer/membership/failure-detector.ts';
import { Members } from '../../../peer/membership/members.ts';
import {
  STATUS_INTERVAL_CAP_MS,
  STATUS_INTERVAL_MS_PER_PEER,
  STATUS_MAX_INTERVAL_MS,
} from '../../../protocols/status/constants.ts';
import { sleep } from '../../../src/system/clock.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';
import { statusOf } from '../../support/status.ts';

let clock: VirtualClock;
let changes: string[];
let members: Members;

/** @param byGossip true for the gossip topology */
function begin(byGossip: boolean): void {
  clock = new VirtualClock();
  changes = [];
  members = new Members(clock, ({ name }, change) => changes.push(`${name} ${change}`), byGossip);
}
beforeEach(() => begin(false));

/** Delivers a status message from an admitted peer. */
function heard(name: string, status: Parameters<Members['onStatus']>[1]): void {
  if (members.get(name) === undefined) members.admit(name);
  members.onStatus(name, status);
}

const pass = (ms: number) => clock.run(sleep(clock, ms));
/** Advances the clock while running failure detection periodically. */
const watched = async (ms: number) => {
  for (const endMs = clock.nowMs() + ms; clock.nowMs() < endMs; members.detectFailures()) {
    await pass(Math.min(MAX_CHECK_GAP_MS, endMs - clock.nowMs()));
  }
};

test('a peer is suspected after SILENT_AFTER_MS of silence, and recovers with its next message', async () => {
  expect(SILENT_AFTER_MS).toBeGreaterThanOrEqual(3 * STATUS_MAX_INTERVAL_MS);
  heard('a', statusOf('a'));
  await pass(SILENT_AFTER_MS / 2);
  heard('b', statusOf('b'));
  await pass(SILENT_AFTER_MS / 2);
  members.detectFailures();
  expect(changes).toEqual(['a joined', 'b joined']);
  await pass(1);
  members.detectFailures();
  members.detectFailures();
  expect(changes.slice(2)).toEqual(['a silent']);
  expect(members.isLive('a')).toBe(false);
  heard('a', statusOf('a'));
  expect(changes.slice(3)).toEqual(['a back']);
  expect(members.isLive('a')).toBe(true);
});

test('time during which this peer was suspended does not count as silence', async () => {
  heard('a', statusOf('a'));
  await watched(MAX_CHECK_GAP_MS);
  await pass(2 * SILENT_AFTER_MS);
  members.detectFailures();
  expect(members.isLive('a')).toBe(true);
  await watched(SILENT_AFTER_MS - 2 * MAX_CHECK_GAP_MS);
  expect(members.isLive('a')).toBe(true);
  await watched(1);
  expect(members.isLive('a')).toBe(false);
});

test('rounds wait for a recently active peer that is ready or training', async () => {
  expect(members.isAwaited('a')).toBe(false);
  heard('a', statusOf('a', { state: 'joining' }));
  expect(members.isAwaited('a')).toBe(false);
  heard('a', statusOf('a', { state: 'ready' }));
  expect(members.isAwaited('a')).toBe(true);
  heard('a', statusOf('a', { state: 'training' }));
  expect(members.isAwaited('a')).toBe(true);
  await pass(STALLED_AFTER_MS - 1);
  expect(members.isAwaited('a')).toBe(true);
  await pass(1);
  expect([members.isAwaited('a'), members.isLive('a')]).toEqual([false, true]);
  let rings = 0;
  members.changes.onNext(() => rings++);
  members.detectFailures();
  expect(rings).toBe(1);
  // A long recent pause extends the timeout.
  members.seen('a');
  await pass(3 * STALLED_AFTER_MS - 1);
  expect(members.isAwaited('a')).toBe(true);
  for (let word = 0; word < 40; word++) members.seen('a');
  await pass(STALLED_AFTER_MS);
  expect(members.isAwaited('a')).toBe(false);
});

test('listeners are notified when rounds stop waiting for a finishing peer', async () => {
  heard('a', statusOf('a', { state: 'finishing' }));
  let rings = 0;
  members.changes.onNext(() => rings++);
  members.detectFailures();
  expect([members.isAwaited('a'), rings]).toEqual([true, 0]);
  await watched(STALLED_AFTER_MS);
  expect([members.isAwaited('a'), rings]).toEqual([false, 1]);
});

test('in a large swarm, the longer status interval delays both timeouts', async () => {
  begin(true);
  const peers = STATUS_INTERVAL_CAP_MS / STATUS_INTERVAL_MS_PER_PEER;
  for (let n = 1; n < peers; n++) members.onStatus(`p${n}`, statusOf(`p${n}`));
  await pass(STATUS_INTERVAL_CAP_MS);
  expect(members.overdue()).toEqual([]);
  await pass(2 * STATUS_INTERVAL_CAP_MS);
  members.detectFailures();
  expect(members.live()).toHaveLength(peers - 1);
  expect(members.overdue()).toHaveLength(peers - 1);
  await pass(1);
  members.detectFailures();
  expect(members.live()).toEqual([]);
});

test('a habitually late peer is overdue only after 1.5 times its longest pause', async () => {
  begin(true);
  members.onStatus('a', statusOf('a'));
  members.onStatus('b', statusOf('b'));
  const quiet = () => members.overdue().map(({ name }) => name);
  await watched(STATUS_MAX_INTERVAL_MS);
  members.onStatus('a', statusOf('a'));
  await watched(2_000);
  expect(quiet()).toEqual([]);
  await watched(STATUS_MAX_INTERVAL_MS - 2_000);
  expect(quiet()).toEqual(['b']);
  await watched(STATUS_MAX_INTERVAL_MS / 2);
  expect(quiet()).toEqual(['b']);
  await watched(1);
  expect(quiet()).toEqual(['b', 'a']);
});
