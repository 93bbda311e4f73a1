import { describe, expect, test } from 'vitest';
import { LogGaps, STALE_TIMEOUT_MS } from '../../../peer/catch-up/log-gaps.ts';
import { whileLive } from '../../../peer/membership/failure-detector.ts';
import { Members } from '../../../peer/membership/members.ts';
import { SHARE_SNAPSHOT_MS } from '../../../protocols/snapshot/constants.ts';
import { MAX_FEED_ORIGINS } from '../../../protocols/updates/constants.ts';
import { VersionVector } from '../../../src/sum/version-vector.ts';
import { sleep } from '../../../src/system/clock.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';
import { statusOf } from '../../support/status.ts';

const origin = 'a/0000000000000001';

function logGapsOf() {
  const clock = new VirtualClock();
  const members = new Members(clock, () => {});
  members.admit('a');
  members.onStatus('a', statusOf('a', { origin, state: 'training', samples: 1 }));
  return { clock, members, logGaps: new LogGaps(clock) };
}

describe('a gap', () => {
  test('grows while its peer is alive and training under that origin', () => {
    const { members, logGaps } = logGapsOf();
    expect(logGaps.areGrowing(members)).toBe(false);
    expect(logGaps.add('b', origin, 5)).toBe(true);
    expect(logGaps.add('b', 'a/0000000000000002', 5)).toBe(false);
    expect(logGaps.areGrowing(members)).toBe(true);
    logGaps.settle('b', true);
    expect(logGaps.areGrowing(members)).toBe(false);
    logGaps.settle('b', false);
    members.disconnected('a');
    expect(logGaps.areGrowing(members)).toBe(false);
    members.onStatus('a', statusOf('a', { origin, state: 'finishing', samples: 1 }));
    expect(members.isLive('a')).toBe(true);
    expect(logGaps.areGrowing(members)).toBe(false);
  });

  test('times out after a total duration per source, which only an adoption resets', async () => {
    const { clock, members, logGaps } = logGapsOf();
    const pass = (ms: number) => clock.run(new Promise<void>((resolve) => clock.after(ms, resolve)));
    logGaps.add('b', origin, 5);
    await pass(STALE_TIMEOUT_MS / 2);
    logGaps.delete('b');
    await pass(STALE_TIMEOUT_MS);
    expect(logGaps.add('b', origin, 5)).toBe(false);
    expect(logGaps.areGrowing(members)).toBe(true);
    logGaps.drop(new VersionVector([[origin, 5]]), () => true);
    logGaps.add('b', origin, 9);
    await pass(STALE_TIMEOUT_MS / 2);
    expect(logGaps.areGrowing(members)).toBe(false);
    // The source can still be asked for a snapshot.
    expect([...logGaps.own()]).toEqual([origin]);
    logGaps.clear();
    expect(logGaps.add('b', origin, 9)).toBe(true);
    expect(logGaps.areGrowing(members)).toBe(true);
  });
});

test('a request to a peer is aborted when the peer goes silent', async () => {
  const { members } = logGapsOf();
  const stop = new AbortController();
  const { signal } = whileLive(members, 'a', stop.signal);
  members.changes.notify();
  await Promise.resolve();
  expect(signal.aborted).toBe(false);
  members.disconnected('a');
  await new Promise((resolve) => setImmediate(resolve));
  expect(signal.aborted).toBe(true);
  expect(stop.signal.aborted).toBe(false);
});

test('a snapshot below a recently reported gap predates the report', () => {
  const logGaps = new LogGaps(new VirtualClock());
  logGaps.add('b', 'a/0000000000000001', 9);
  const at = (sequence: number) => new VersionVector([['a/0000000000000001', sequence]]);
  expect([8, 9, 10].map((sequence) => logGaps.isOlder('b', at(sequence)))).toEqual([true, false, false]);
  expect(logGaps.isOlder('c', at(1))).toBe(false);
});

test('a repeated report refreshes the time of the gap', async () => {
  const clock = new VirtualClock();
  const logGaps = new LogGaps(clock);
  const behind = new VersionVector([['a/0000000000000001', 8]]);
  logGaps.add('b', 'a/0000000000000001', 9);
  await clock.run(sleep(clock, 2 * SHARE_SNAPSHOT_MS));
  expect(logGaps.isOlder('b', behind)).toBe(false);
  logGaps.add('b', 'a/0000000000000001', 9);
  expect(logGaps.isOlder('b', behind)).toBe(true);
});

test('at most MAX_FEED_ORIGINS origins are tracked per source', () => {
  const logGaps = new LogGaps(new VirtualClock());
  for (let n = 0; n < MAX_FEED_ORIGINS + 10; n++) logGaps.add('b', `a/${n.toString(16).padStart(16, '0')}`, 1);
  expect([...logGaps.own()]).toHaveLength(MAX_FEED_ORIGINS);
});
