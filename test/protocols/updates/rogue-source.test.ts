import { expect, test } from 'vitest';
import { packTuple } from '../../../protocols/flat-tuple.ts';
import type { Channel } from '../../../protocols/network.ts';
import {
  CLOSE_TIMEOUT_MS,
  MAX_INCARNATIONS,
  MAX_ORIGIN_NUMBERS,
  UPDATES_PROTOCOL,
} from '../../../protocols/updates/constants.ts';
import { decodeReceiverMessage, encodeSourceMessage, type SourceMessage } from '../../../protocols/updates/messages.ts';
import { UpdateFeed } from '../../../protocols/updates/update-feed.ts';
import { VersionVector } from '../../../src/sum/version-vector.ts';
import { failureOf } from '../../support/failures.ts';
import { originOf } from '../../support/labeled-frames.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';
import { UpdateReader } from '../../support/update-reader.ts';

const origin = 's/0000000000000001';
const frame = Uint8Array.of(1, 2, 3);
const named: SourceMessage = { kind: 'origins', origins: [origin] };
const update = (number: number): SourceMessage => ({ kind: 'updates', updates: [{ origin: number, frame }] });

/** Runs a feed against a source implemented by `serve`. */
async function runFeed(
  serve: (channel: Channel, world: SimulatedWorld) => Promise<void>,
  signal = new AbortController().signal,
  arrived = new VersionVector(),
) {
  const world = new SimulatedWorld();
  const seen: string[] = [];
  return world.run(async () => {
    const source = await world.start('s', (network) => {
      network.handle(
        UPDATES_PROTOCOL,
        { maxMessageBytes: 1000 },
        (channel) => void serve(channel, world).catch(() => {}),
      );
    });
    const receiver = await world.connected('r', source);
    const components = { network: receiver, clock: world.clock };
    const feed = new UpdateFeed(components, {
      source: 's',
      scope: ['s'],
      windowBytes: 1000,
      ackEvery: 1,
      maxMessageBytes: 1000,
      arrived,
      receive: (from) => seen.push(`update of ${from}`),
      onTooFarBehind: (from, floor) => seen.push(`${from} from ${floor}`),
    });
    const started = world.clock.nowMs();
    const error = await feed.run(signal).then(
      () => null,
      (reason: unknown) => reason,
    );
    return { error, seen, tookMs: world.clock.nowMs() - started, world };
  });
}

const saying =
  (...messages: (SourceMessage | Uint8Array)[]) =>
  async (channel: Channel) => {
    for (const message of messages)
      await channel.send(...(message instanceof Uint8Array ? [message] : encodeSourceMessage(message)));
  };

test('a valid stream is delivered unchanged', async () => {
  const behind: SourceMessage = { kind: 'too-far-behind', origin, floor: 7 };
  const { error, seen } = await runFeed(async (channel) => {
    await saying(named, update(0), { kind: 'level' }, behind)(channel);
    await channel.close();
  });
  expect(error).toBe(null);
  expect(seen).toEqual([`update of ${origin}`, `${origin} from 7`]);
});

test.each<[string, (SourceMessage | Uint8Array)[]]>([
  ['uses a number that it has not given', [named, update(1)]],
  ['uses a number before it gives one', [update(0)]],
  ['asks who nobody is', [{ kind: 'who', numbers: [0] }]],
  ['names an origin out of scope', [{ kind: 'origins', origins: ['a/0000000000000001'] }]],
  [
    'is too far behind with an origin out of scope',
    [{ kind: 'too-far-behind', origin: 'a/0000000000000001', floor: 1 }],
  ],
  ['names more origins than a feed has', Array.from({ length: MAX_ORIGIN_NUMBERS + 1 }, () => named)],
  ['sends a kind that is not known', [packTuple([9])]],
  ['sends what a receiver says', [packTuple([1, 1])]],
  ['sends a number that no feed has', [packTuple([3, MAX_ORIGIN_NUMBERS, frame])]],
  ['sends garbage', [Uint8Array.of(0xc1, 0, 1)]],
  ['sends nothing in a message', [new Uint8Array(0)]],
  ['sends a longer message than was agreed', [packTuple([3, 0, new Uint8Array(1000)])]],
])('a source that %s ends the feed with MESSAGE_INVALID', async (_what, messages) => {
  const { error, seen } = await runFeed(saying(...messages));
  await failureOf(Promise.reject(error), 'MESSAGE_INVALID');
  expect(seen).toEqual([]);
});

test('a source that asks for the same names twice ends the feed with MESSAGE_INVALID', async () => {
  const who: SourceMessage = { kind: 'who', numbers: [0] };
  const { error } = await runFeed(saying(who, who), undefined, new VersionVector([[origin, 1]]));
  await failureOf(Promise.reject(error), 'MESSAGE_INVALID');
});

const behindAt = (floor: number, incarnation = 1): SourceMessage => ({
  kind: 'too-far-behind',
  origin: `s/${incarnation.toString(16).padStart(16, '0')}`,
  floor,
});

test('a too-far-behind notice without a real gap ends the feed with MESSAGE_INVALID', async () => {
  for (const [floor, asked] of [
    [0, 0],
    [6, 7],
    [7, 7],
  ] as const) {
    const arrived = new VersionVector(asked === 0 ? [] : [[origin, asked]]);
    const { error, seen } = await runFeed(saying(behindAt(floor)), undefined, arrived);
    await failureOf(Promise.reject(error), 'MESSAGE_INVALID');
    expect(seen).toEqual([]);
  }
});

test('a too-far-behind notice for a gap that has since been filled is ignored', async () => {
  const arrived = new VersionVector([[origin, 3]]);
  const serve = async (channel: Channel) => {
    await channel.messages()[Symbol.asyncIterator]().next();
    arrived.advance(origin, 7);
    await saying(behindAt(7), behindAt(8))(channel);
    await channel.close();
  };
  const { error, seen } = await runFeed(serve, undefined, arrived);
  expect([error, seen]).toEqual([null, [`${origin} from 8`]]);
});

test('a source may report gaps for at most MAX_INCARNATIONS origins per peer', async () => {
  const notices = Array.from({ length: 3000 }, (_, n) => behindAt(5, n));
  const { error, seen } = await runFeed(saying(...notices));
  await failureOf(Promise.reject(error), 'MESSAGE_INVALID');
  expect(seen).toHaveLength(MAX_INCARNATIONS);
});

test('an update that the inbox rejects ends the feed the same way', async () => {
  const world = new SimulatedWorld();
  await world.run(async () => {
    const source = await world.start('s', (network) => {
      network.handle(
        UPDATES_PROTOCOL,
        { maxMessageBytes: 1000 },
        (channel) => void saying(named, update(0), update(0))(channel),
      );
    });
    const receiver = await world.connected('r', source);
    let received = 0;
    const components = { network: receiver, clock: world.clock };
    const feed = new UpdateFeed(components, {
      source: 's',
      scope: ['s'],
      windowBytes: 1000,
      ackEvery: 1,
      maxMessageBytes: 1000,
      arrived: new VersionVector(),
      receive: () => {
        received++;
        throw new Error('refused');
      },
      onTooFarBehind: () => {},
    });
    await expect(feed.run(new AbortController().signal)).rejects.toThrow('refused');
    expect(received).toBe(1);
    expect(feed.source).toBe('s');
    // A closed feed sends no acknowledgments.
    feed.consumed(originOf('s'), 1);
  });
});

test('a source that does not read gets one acknowledgment, and a combined one once it reads', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const source = await world.start('s', (network) => {
      network.handle(UPDATES_PROTOCOL, { maxMessageBytes: 1000 }, () => {});
    });
    const receiver = await world.connected('r', source);
    const told: number[] = [];
    let read = () => {};
    const open = receiver.open.bind(receiver);
    receiver.open = async (...where) => {
      const channel = await open(...where);
      const send = channel.send.bind(channel);
      channel.send = (...pieces) => {
        const message = decodeReceiverMessage(Buffer.concat(pieces), 1000);
        if (message.kind !== 'taken') return send(...pieces);
        told.push(message.updates);
        return new Promise((resolve) => {
          read = resolve;
        });
      };
      return channel;
    };
    const { feed } = new UpdateReader(world, receiver, 's');
    await world.pass(100);
    for (let n = 0; n < 10; n++) feed.consumed(originOf('s'), 1);
    expect(told).toEqual([1]);
    read();
    await world.pass(1);
    expect(told).toEqual([1, 9]);
  });
});

test('a closing feed waits for the source to close, and drops late updates', async () => {
  const controller = new AbortController();
  const { error, seen, tookMs } = await runFeed(async (channel, world) => {
    await saying(named, update(0))(channel);
    await world.pass(100);
    controller.abort();
    await saying(update(0), update(0))(channel);
    await world.pass(0.9 * CLOSE_TIMEOUT_MS);
    await channel.close();
  }, controller.signal);
  expect(error).toBe(null);
  expect(seen).toEqual([`update of ${origin}`]);
  expect(tookMs).toBeGreaterThan(0.9 * CLOSE_TIMEOUT_MS);
});

test('a closing feed waits at most CLOSE_TIMEOUT_MS, and accepts no more updates', async () => {
  const controller = new AbortController();
  const { error, seen, tookMs } = await runFeed(async (channel, world) => {
    await saying(named, update(0))(channel);
    await world.pass(100);
    controller.abort();
    await world.pass(2 * CLOSE_TIMEOUT_MS);
    await saying(update(0))(channel);
  }, controller.signal);
  await failureOf(Promise.reject(error), 'STREAM_CLOSED');
  expect(seen).toEqual([`update of ${origin}`]);
  expect(tookMs).toBeLessThan(CLOSE_TIMEOUT_MS + 500);
});
