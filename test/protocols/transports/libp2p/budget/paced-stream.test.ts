import { afterEach, expect, test, vi } from 'vitest';
import { FeedRunner } from '../../../../../peer/feeds/feed-runner.ts';
import { Inbox } from '../../../../../peer/feeds/inbox.ts';
import { Members } from '../../../../../peer/membership/members.ts';
import { withStallTimeout } from '../../../../../protocols/download.ts';
import { type Channel, MIN_PROGRESS_BYTES, type Network } from '../../../../../protocols/network.ts';
import { SNAPSHOT_PROTOCOL, STALL_TIMEOUT_MS } from '../../../../../protocols/snapshot/constants.ts';
import { TENSORS_PROTOCOL } from '../../../../../protocols/tensors/messages.ts';
import { createLibp2pNetwork } from '../../../../../protocols/transports/libp2p/network.ts';
import { MERGE_ABOVE, UPDATES_PROTOCOL } from '../../../../../protocols/updates/constants.ts';
import { FrameReader } from '../../../../../protocols/updates/update-reader.ts';
import { UpdateSource } from '../../../../../protocols/updates/update-source.ts';
import { Identity } from '../../../../../src/sum/identity.ts';
import { UpdateLog } from '../../../../../src/sum/update-log.ts';
import { sleep } from '../../../../../src/system/clock.ts';
import { systemClock } from '../../../../../src/system/system-clock.ts';
import { VirtualClock } from '../../../../../src/system/virtual-clock.ts';
import { frameLayout, frameOf, frameUnit } from '../../../../support/frames.ts';
import { sharedKey } from '../../../../support/test-key.ts';

const BUDGET = 100_000;
const MESSAGE = Uint8Array.from({ length: BUDGET / 2 }, (_, index) => index % 251);
const OPTIONS = { maxMessageBytes: MESSAGE.length };
const soon = (check: () => void) => vi.waitFor(check, { timeout: 60_000, interval: 5 });

const networks: Network[] = [];
afterEach(() => Promise.all(networks.splice(0).map((network) => network.stop())));

/** Connects a client to a server with a budget. */
async function connect(budget: number, prepare: (server: Network) => void) {
  const server = await createLibp2pNetwork({ listen: ['/ip4/127.0.0.1/tcp/0'], budget, sharedKey });
  const client = await createLibp2pNetwork({ listen: [], sharedKey });
  networks.push(server, client);
  prepare(server);
  await Promise.all([server.start(), client.start()]);
  await client.dial(server.addresses);
  return { server, client };
}

const sendMessage = (channel: Channel) =>
  void channel
    .send(MESSAGE)
    .then(() => channel.close())
    .catch(() => channel.abort());

test.each([UPDATES_PROTOCOL, SNAPSHOT_PROTOCOL, TENSORS_PROTOCOL, '/murmuration/run-files/1'])(
  'a response on %s arrives intact and within the budget',
  async (protocol) => {
    const startMs = systemClock.nowMs();
    const { server, client } = await connect(BUDGET, (network) => network.handle(protocol, OPTIONS, sendMessage));
    const received: Uint8Array[] = [];
    for await (const message of (await client.open(server.self, protocol, OPTIONS)).messages()) received.push(message);
    expect(Buffer.concat(received).equals(MESSAGE)).toBe(true);
    expect(server.traffic().bytesSent).toBeLessThan((1.2 * BUDGET * (systemClock.nowMs() - startMs)) / 1000);
  },
);

test('control traffic overtakes a paced message, which does not count as stalled while it moves', async () => {
  const control = '/murmuration/test/1';
  const { server, client } = await connect(2_000, (network) => {
    for (const protocol of [TENSORS_PROTOCOL, control]) network.handle(protocol, OPTIONS, sendMessage);
  });
  const clock = new VirtualClock();
  const timeOut = () => clock.run(sleep(clock, STALL_TIMEOUT_MS));
  const next = (channel: Channel) => channel.messages()[Symbol.asyncIterator]().next();
  const paced = await client.open(server.self, TENSORS_PROTOCOL, OPTIONS);
  const outcome = withStallTimeout(clock, paced, next(paced)).catch((error) => error.code);
  expect((await next(await client.open(server.self, control, OPTIONS))).value).toHaveLength(MESSAGE.length);
  for (let timeouts = 0; timeouts < 2; timeouts++) {
    const before = paced.bytesMoved!;
    await soon(() => expect(paced.bytesMoved).toBeGreaterThanOrEqual(before + MIN_PROGRESS_BYTES));
    await timeOut();
  }
  await clock.run(sleep(clock, 2 * STALL_TIMEOUT_MS));
  expect(await outcome).toBe('TIMED_OUT');
});

test('a temporary feed stays open while a slow batch of forwarded updates arrives', async () => {
  const clock = new VirtualClock();
  // A longer backlog of one origin would be merged into a short message.
  const scope = Array.from({ length: 20 }, (_, index) => `absent${index}`);
  const updates = scope.length * MERGE_ABOVE;
  const replicaOf = (name: string) => {
    const parts = { log: new UpdateLog(2 ** 24), identity: new Identity(name, () => 1n) };
    const reader = new FrameReader(frameLayout, frameUnit);
    return { ...parts, inbox: new Inbox({ ...parts, clock, reader }, { onArrival: () => {} }) };
  };
  const { log, identity, inbox: ofSource } = replicaOf('source');
  for (const { origin } of scope.map((name) => new Identity(name, () => 1n))) {
    for (let n = 1; n <= MERGE_ABOVE; n++) ofSource.acceptOwn(origin, n, frameOf(n));
  }
  const handlers = { layout: frameLayout, onInvalid: () => {}, onRemoteCount: () => {}, onTooFarBehind: () => {} };
  const { server, client } = await connect(10_000, (network) => {
    new UpdateSource({ network, clock, log }, { ...handlers, unit: frameUnit, identity, admits: () => true }).start();
  });
  const { inbox } = replicaOf(client.self);
  const members = new Members(clock, () => {}, false);
  const runner = new FeedRunner({ network: client, clock, members, inbox }, { ...handlers, ackEvery: updates });
  const end = new AbortController();
  const feed = {
    source: server.self,
    scope,
    mayIdle: false,
    onCaughtUp: () => end.abort(),
    onUpdates() {},
  };
  const running = runner.run(feed, end);
  // The budget that the server has saved while connecting sends the start of the batch in one piece with the message
  // before it. Only the bytes that follow count as progress of the batch.
  const moved = () => client.traffic().bulkBytesMoved!;
  await soon(() => expect(moved()).toBeGreaterThan(8 * MIN_PROGRESS_BYTES));
  const firstPiece = moved();
  await soon(() => expect(moved()).toBeGreaterThan(firstPiece + MIN_PROGRESS_BYTES));
  // This is longer than the idle timeout.
  await clock.run(sleep(clock, 6_000));
  await running;
  expect(inbox.arrived.total()).toBe(updates);
});
