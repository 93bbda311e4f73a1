import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import type { Channel } from '../../../protocols/network.ts';
import { BatchTimer } from '../../../protocols/updates/batch-timer.ts';
import {
  BATCH_INTERVAL_MS,
  MAX_BATCH_BYTES,
  MAX_BATCH_INTERVAL_MS,
  MAX_NAMES_ANNOUNCED,
} from '../../../protocols/updates/constants.ts';
import { decodeSourceMessage, encodeReceiverMessage } from '../../../protocols/updates/messages.ts';
import type { Scope } from '../../../protocols/updates/scope.ts';
import { Subscription, type SubscriptionComponents } from '../../../protocols/updates/subscription.ts';
import { UpdateLog } from '../../../src/sum/update-log.ts';
import { Notifier } from '../../../src/support/notifier.ts';
import { sleep } from '../../../src/system/clock.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';

const origin = 'p/0000000000000001';
const settle = () => new Promise((resolve) => setImmediate(resolve));

/** Sets up a subscription (by default, to all updates of `p`) on a channel that records only message kinds. */
async function subscriptionTo(
  log: UpdateLog,
  scope: Scope = ['p'],
  merge: SubscriptionComponents['merge'] = () => null,
) {
  const clock = new VirtualClock();
  const sent: string[] = [];
  const channel: Channel = {
    remote: 'r',
    send: async (...pieces) => {
      const message = decodeSourceMessage(Buffer.concat(pieces), 2 ** 20);
      sent.push(...(message.kind === 'updates' ? message.updates.map(() => 'update') : [message.kind]));
    },
    async *messages() {
      yield encodeReceiverMessage({ kind: 'subscribe', scope, vector: [], windowBytes: 2 ** 20, salt: 0 });
      await new Promise(() => {});
    },
    close: async () => void sent.push('close'),
    abort: () => {},
  };
  const subscription = new Subscription(
    {
      channel,
      log,
      batchTimer: new BatchTimer({ clock, log }),
      merge,
      onReceipt: () => {},
      onRemoteCount: () => {},
    },
    new Notifier(),
  );
  void subscription.run();
  await settle();
  const publish = (to: number, bytes = new Uint8Array(10)) => {
    log.append({ origin, from: to - 1, to, bytes });
    subscription.markPending(origin);
  };
  const pass = async (ms: number) => {
    await clock.run(sleep(clock, ms));
    await settle();
  };
  return { subscription, sent, publish, pass };
}

test('an update is sent no matter when it is appended during a scan of the log', async () => {
  for (let gap = 0; gap < 24; gap++) {
    const { sent, publish } = await subscriptionTo(new UpdateLog(2 ** 20));
    publish(1);
    for (let turn = 0; turn < gap; turn++) await null;
    publish(2);
    await settle();
    expect(sent.filter((kind) => kind === 'update')).toHaveLength(2);
  }
});

test('unacknowledged updates do not retain bytes that the log has evicted', async () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const { sent, publish } = await subscriptionTo(new UpdateLog(4096));
  const frames: WeakRef<Uint8Array>[] = [];
  const publishOne = (to: number) => {
    const bytes = new Uint8Array(1000);
    frames.push(new WeakRef(bytes));
    publish(to, bytes);
  };
  for (let to = 1; to <= 20; to++) {
    publishOne(to);
    await settle();
  }
  expect(sent.filter((kind) => kind === 'update')).toHaveLength(20);
  collect();
  expect(frames.filter((frame) => frame.deref() !== undefined).length).toBeLessThan(5);
});

const updatesIn = (sent: readonly string[]) => sent.filter((kind) => kind === 'update').length;
const everybody: Scope = { arc: { from: 0, to: 0 }, but: [] };

/** Publishes two updates. Returns how many were sent just before the batch interval ends, and just after. */
async function sentAround(
  { sent, publish, pass }: Awaited<ReturnType<typeof subscriptionTo>>,
  intervalMs: number,
  first: number,
) {
  publish(first);
  await settle();
  publish(first + 1);
  await pass(intervalMs - 1);
  const before = updatesIn(sent);
  await pass(1);
  return [before, updatesIn(sent)];
}

test('the batch interval of a relay grows with the number of origins in the log, up to a cap', async () => {
  const log = new UpdateLog(2 ** 24);
  for (let n = 0; n < 5_000; n++) log.restart(`past-${n}/0000000000000001`, 7);
  expect(await sentAround(await subscriptionTo(log, everybody), BATCH_INTERVAL_MS, 1)).toEqual([1, 2]);
  for (let n = 0; n < 2_000; n++) {
    log.append({ origin: `present-${n}/0000000000000001`, from: 0, to: 1, bytes: new Uint8Array(10) });
  }
  expect(await sentAround(await subscriptionTo(log, everybody), MAX_BATCH_INTERVAL_MS, 3)).toEqual([2_003, 2_004]);
});

test('origins are announced in batches', async () => {
  const log = new UpdateLog(2 ** 24);
  const origins = MAX_NAMES_ANNOUNCED + 1;
  for (let n = 0; n < origins; n++)
    log.append({ origin: `o-${n}/0000000000000001`, from: 0, to: 1, bytes: new Uint8Array(10) });
  const { sent } = await subscriptionTo(log, everybody);
  expect(sent).toEqual(['origins', 'origins', ...Array(origins).fill('update'), 'level']);
});

test('a receiver is caught up once everything has been sent, even if updates keep arriving', async () => {
  const log = new UpdateLog(2 ** 24);
  for (let n = 0; n < 2_000; n++)
    log.append({ origin: `o-${n}/0000000000000001`, from: 0, to: 1, bytes: new Uint8Array(10) });
  const { sent, publish, pass } = await subscriptionTo(log, everybody);
  expect([updatesIn(sent), sent.at(-1)]).toEqual([2_000, 'level']);
  for (let to = 1; to <= 5; to++) {
    publish(to);
    await pass(MAX_BATCH_INTERVAL_MS);
  }
  expect([updatesIn(sent), sent.filter((kind) => kind === 'level').length]).toEqual([2_005, 1]);
});

test('a stopped subscription does not wait for the batch interval', async () => {
  const { subscription, sent, publish } = await subscriptionTo(new UpdateLog(2 ** 20), everybody);
  publish(1);
  await settle();
  subscription.stop();
  await settle();
  expect(sent.at(-1)).toBe('close');
});

test('a merged update that does not fit is sent unchanged in the next message', async () => {
  const log = new UpdateLog(2 ** 24);
  for (const peer of ['p', 'q']) {
    for (let to = 1; to <= 40; to++) {
      log.append({ origin: `${peer}/0000000000000001`, from: to - 1, to, bytes: new Uint8Array(10) });
    }
  }
  const merged: string[] = [];
  const { sent } = await subscriptionTo(log, ['p', 'q'], (entries) => {
    const { origin, to } = entries.at(-1)!;
    merged.push(origin);
    return { origin, from: entries[0]!.from, to, bytes: new Uint8Array(0.6 * MAX_BATCH_BYTES) };
  });
  expect(updatesIn(sent)).toBe(2);
  expect(merged).toEqual(['p/0000000000000001', 'q/0000000000000001']);
});
