import { beforeEach, describe, expect, test } from 'vitest';
import { Inbox } from '../../../peer/feeds/inbox.ts';
import { MAX_SNAPSHOT_ORIGINS } from '../../../protocols/snapshot/constants.ts';
import { MAX_INCARNATIONS } from '../../../protocols/updates/constants.ts';
import type { UpdateFeed } from '../../../protocols/updates/update-feed.ts';
import { FrameReader } from '../../../protocols/updates/update-reader.ts';
import { Identity } from '../../../src/sum/identity.ts';
import type { OriginKey } from '../../../src/sum/origin.ts';
import { UpdateLog } from '../../../src/sum/update-log.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';
import { failureOf } from '../../support/failures.ts';
import { frameLayout, frameOf, frameUnit } from '../../support/frames.ts';

const a: OriginKey = 'a/0000000000000001';
const b: OriginKey = 'b/0000000000000001';
let log: UpdateLog;
let identity: Identity;
let taken: number[];
let acknowledgments: number;
let feed: UpdateFeed;
let arrivals: string[];

beforeEach(() => {
  log = new UpdateLog(2 ** 26);
  let drawn = 0n;
  identity = new Identity('self', () => ++drawn);
  taken = [];
  acknowledgments = 0;
  arrivals = [];
  // The only parts of a feed that the inbox uses.
  feed = {
    consumed: (_origin: string, bytes: number) => taken.push(bytes),
    acknowledge: () => acknowledgments++,
  } as unknown as UpdateFeed;
});

const inboxOf = () =>
  new Inbox(
    { clock: new VirtualClock(), log, identity, reader: new FrameReader(frameLayout, frameUnit) },
    { onArrival: (origin, { to, samples }) => arrivals.push(`${origin} ${to} ${samples}`) },
  );

describe('an inbox', () => {
  test('keeps frames in order, logs them, and returns each once', () => {
    const inbox = inboxOf();
    const frames = [frameOf(1), frameOf(2), frameOf(1)];
    inbox.accept(a, frames[0]!, feed);
    inbox.accept(a, frames[1]!, feed);
    inbox.accept(b, frames[2]!, feed);
    expect(inbox.waiting).toBe(3);
    expect(arrivals).toEqual([`${a} 1 100`, `${a} 2 200`, `${b} 1 100`]);
    expect([inbox.arrived.get(a), inbox.arrived.get(b)]).toEqual([2, 1]);
    expect(log.entryFrom(a, 1)).toEqual({ origin: a, from: 1, to: 2, bytes: frames[1] });
    const times: object[] = [];
    const handed = inbox.take((time) => times.push(time));
    expect(handed.map(({ origin, bytes }) => [origin, bytes])).toEqual([
      [a, frames[0]],
      [a, frames[1]],
      [b, frames[2]],
    ]);
    expect(times).toHaveLength(3);
    expect(times[0]).toMatchObject({ publishedAtMs: 1000, residualMs: 50 });
    expect([inbox.waiting, inbox.take(() => {}).length]).toEqual([0, 0]);
  });

  test('acknowledges a frame when the replica takes it, not when it arrives', () => {
    const inbox = inboxOf();
    const frames = [1, 2, 3, 4].map((to) => frameOf(to));
    for (const frame of frames) inbox.accept(a, frame, feed);
    expect([taken, inbox.taken.get(a)]).toEqual([[], 0]);
    inbox.take(() => {});
    expect([taken, inbox.taken.get(a)]).toEqual([frames.map(({ length }) => length), 4]);
    expect(acknowledgments).toBe(0);
    inbox.acknowledge();
    inbox.acknowledge();
    expect(acknowledgments).toBe(1);
  });

  test('drops a duplicate frame and acknowledges it immediately', () => {
    const inbox = inboxOf();
    inbox.accept(a, frameOf(1), feed);
    inbox.accept(a, frameOf(1), feed);
    expect([inbox.waiting, taken, arrivals.length]).toEqual([1, [frameOf(1).length], 1]);
  });

  test('counts and logs its own updates without queuing them', () => {
    const inbox = inboxOf();
    inbox.acceptOwn(a, 1, frameOf(1));
    inbox.acceptOwn(a, 2, frameOf(2));
    expect([inbox.arrived.get(a), inbox.taken.get(a), inbox.waiting, log.entryFrom(a, 1)?.to]).toEqual([2, 2, 0, 2]);
  });

  test('accepts the updates of its own former origins, but not of its current one', async () => {
    const inbox = inboxOf();
    const former = identity.origin;
    identity.become(identity.drawOrigin());
    inbox.accept(former, frameOf(1), feed);
    inbox.acceptOwn(identity.origin, 1, frameOf(1));
    // A relay may still echo updates that this peer has already published.
    inbox.accept(identity.origin, frameOf(1), feed);
    expect([inbox.arrived.get(former), inbox.arrived.get(identity.origin), taken.length]).toEqual([1, 1, 1]);
    await failureOf(() => inbox.accept(identity.origin, frameOf(2), feed), 'MESSAGE_INVALID');
    expect([inbox.arrived.get(identity.origin), inbox.waiting]).toEqual([1, 1]);
    inbox.acceptOwn(identity.origin, 2, frameOf(2));
    expect(log.entryFrom(identity.origin, 0)?.to).toBe(1);
  });

  test('accepts a merged update as one frame', () => {
    const inbox = inboxOf();
    inbox.accept(a, frameOf(5, { from: 0 }), feed);
    inbox.accept(a, frameOf(3, { from: 1 }), feed);
    expect([inbox.arrived.get(a), inbox.waiting, taken.length]).toEqual([5, 1, 1]);
  });

  test('notifies on every arrival', () => {
    const inbox = inboxOf();
    let rings = 0;
    inbox.arrivals.onNext(() => rings++);
    inbox.accept(a, frameOf(1), feed);
    expect(rings).toBe(1);
  });
});

test.each<[string, Uint8Array]>([
  ['that leaves a gap', frameOf(4)],
  ['that straddles what has arrived', frameOf(3, { from: 1 })],
  ['that is garbage', Uint8Array.of(1, 2, 3)],
  ['that is empty', new Uint8Array(0)],
  ['with an unknown code', frameOf(3, { code: 99 })],
  ['with a payload cut short', frameOf(3, { payload: new Uint8Array(0) })],
  ['with a magnitude too many', frameOf(3, { magnitudes: [1, 1, 1] })],
  ['with too few magnitudes', frameOf(3, { magnitudes: [] })],
])('a frame %s is MESSAGE_INVALID, and leaves vector, log and queue untouched', async (_what, bytes) => {
  const inbox = inboxOf();
  inbox.accept(a, frameOf(1), feed);
  inbox.accept(a, frameOf(2), feed);
  const before = { vector: [...inbox.arrived.entries()], bytes: log.bytes, waiting: inbox.waiting };
  await failureOf(() => inbox.accept(a, bytes, feed), 'MESSAGE_INVALID');
  expect({ vector: [...inbox.arrived.entries()], bytes: log.bytes, waiting: inbox.waiting }).toEqual(before);
  expect([taken, arrivals.length]).toEqual([[], 2]);
  inbox.accept(a, frameOf(3), feed);
  expect(inbox.arrived.get(a)).toBe(3);
});

test('drops origins beyond MAX_INCARNATIONS per peer without an error, and still accepts others', () => {
  const inbox = inboxOf();
  const originOf = (peer: string, n: number) => `${peer}/${n.toString(16).padStart(16, '0')}`;
  for (let n = 0; n < MAX_INCARNATIONS; n++) inbox.accept(originOf('a', n), frameOf(1), feed);
  for (const to of [1, 2]) inbox.accept(originOf('a', MAX_INCARNATIONS), frameOf(to), feed);
  expect([inbox.waiting, inbox.arrived.get(originOf('a', MAX_INCARNATIONS))]).toEqual([MAX_INCARNATIONS, 0]);
  expect(taken).toEqual([1, 2].map((to) => frameOf(to).length));
  inbox.accept(originOf('a', 0), frameOf(2), feed);
  inbox.accept(originOf('b', 0), frameOf(1), feed);
  expect(inbox.waiting).toBe(MAX_INCARNATIONS + 2);
});

test('rejects origins beyond MAX_SNAPSHOT_ORIGINS', async () => {
  const inbox = inboxOf();
  const frame = frameOf(1);
  const originOf = (n: number) => `p${n >> 4}/${n.toString(16).padStart(16, '0')}`;
  for (let n = 0; n < MAX_SNAPSHOT_ORIGINS; n++) inbox.accept(originOf(n), frame, feed);
  await failureOf(() => inbox.accept(originOf(MAX_SNAPSHOT_ORIGINS), frame, feed), 'MESSAGE_INVALID');
  inbox.accept(originOf(0), frameOf(2), feed);
  expect(inbox.waiting).toBe(MAX_SNAPSHOT_ORIGINS + 1);
});

test('rebasing drops the queue and restarts the log at the new version vector', () => {
  const inbox = inboxOf();
  for (const to of [1, 2, 3]) inbox.accept(a, frameOf(to), feed);
  for (const to of [1, 2]) inbox.accept(b, frameOf(to), feed);
  inbox.rebase([
    [a, 2],
    [b, 7],
  ]);
  expect([inbox.waiting, inbox.arrived.total(), inbox.taken.total()]).toEqual([0, 9, 9]);
  expect([log.entryFrom(a, 1)?.to, log.entryFrom(a, 2), log.floor(b)]).toEqual([2, null, 7]);
  inbox.accept(a, frameOf(3), feed);
  inbox.accept(b, frameOf(8), feed);
  expect([inbox.waiting, log.entryFrom(a, 2)?.to, log.entryFrom(b, 7)?.to]).toEqual([2, 3, 8]);
  // A snapshot may contain more origins per peer than feeds may deliver.
  const many = Array.from({ length: MAX_INCARNATIONS + 1 }, (_, k) => [`c/${String(k).padStart(16, '0')}`, 1] as const);
  inbox.rebase(many);
  expect(inbox.arrived.total()).toBe(MAX_INCARNATIONS + 1);
});
