import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { createServer, type Socket } from 'node:net';
import { generateKeyPair } from '@libp2p/crypto/keys';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { Channel, Network } from '../../../../protocols/network.ts';
import {
  CHUNK_BYTES,
  MAX_GOSSIP_DEGREE,
  MAX_INBOUND_STREAMS,
  MAX_STREAMS,
} from '../../../../protocols/transports/libp2p/constants.ts';
import { createLibp2pNetwork } from '../../../../protocols/transports/libp2p/network.ts';
import { isFailure } from '../../../../src/support/errors.ts';
import { sleep } from '../../../../src/system/clock.ts';
import { systemClock } from '../../../../src/system/system-clock.ts';
import { failureOf } from '../../../support/failures.ts';
import { sharedKey } from '../../../support/test-key.ts';

const LISTEN = ['/ip4/127.0.0.1/tcp/0'];
const PROTOCOL = '/test/1';
const OPTIONS = { maxMessageBytes: 2 ** 20 };

async function echo(channel: Channel): Promise<void> {
  try {
    for await (const message of channel.messages()) await channel.send(message);
  } catch (error) {
    if (!isFailure(error)) throw error;
  }
}

async function askFor(channel: Channel, bytes: number): Promise<number> {
  await channel.send(new Uint8Array(bytes));
  for await (const answer of channel.messages()) return answer.length;
  throw new Error('closed without an answer');
}

/** Waits until the traffic stops. It counts polls, because a stalled process makes no progress during one long sleep. */
async function untilIdle(network: Network): Promise<void> {
  const total = () => network.traffic().bytesSent + network.traffic().bytesReceived;
  let idlePolls = 0;
  while (idlePolls < 30) {
    const before = total();
    await sleep(systemClock, 10);
    idlePolls = total() === before ? idlePolls + 1 : 0;
  }
}

describe('libp2p network', () => {
  const started: Network[] = [];
  /** All sockets of this process, at both ends, as the reference for the byte counts. */
  let sockets: Socket[] = [];
  const watch = (message: unknown) => void sockets.push((message as { socket: Socket }).socket);

  beforeEach(() => {
    sockets = [];
    subscribe('net.client.socket', watch);
    subscribe('net.server.socket', watch);
  });

  afterEach(async () => {
    unsubscribe('net.client.socket', watch);
    unsubscribe('net.server.socket', watch);
    await Promise.all(started.splice(0).map((network) => network.stop()));
  });

  async function start(prepare: (network: Network) => void = () => {}, listen = LISTEN): Promise<Network> {
    const network = await createLibp2pNetwork({ listen, sharedKey });
    prepare(network);
    await network.start();
    started.push(network);
    return network;
  }

  /** Connects a client to a server that handles its channels with `serve`. */
  async function connected(serve: (channel: Channel) => void = () => {}) {
    const server = await start((network) => network.handle(PROTOCOL, OPTIONS, serve));
    const client = await start();
    await client.dial(server.addresses[0]!);
    return { client, open: () => client.open(server.self, PROTOCOL, OPTIONS) };
  }

  /** Returns the bytes on the client's connection that are caused by `send` alone. */
  async function bytesFor(send: (channel: Channel) => Promise<void>): Promise<number> {
    const { client, open } = await connected();
    const channel = await open();
    // Identify and gossip are still opening their streams.
    await untilIdle(client);
    const before = client.traffic().bytesSent;
    await send(channel);
    await untilIdle(client);
    return client.traffic().bytesSent - before;
  }

  it('takes its name from the key', async () => {
    const privateKey = await generateKeyPair('Ed25519');
    const network = await createLibp2pNetwork({ listen: LISTEN, privateKey, sharedKey });
    expect(network.self).toBe(peerIdFromPrivateKey(privateKey).toString());
  });

  it('counts exactly the bytes that the sockets carried', async () => {
    const serve = async (channel: Channel) => {
      for await (const message of channel.messages()) await channel.send(message.subarray(0, 100));
      await channel.close();
    };
    const networks: Network[] = [];
    for (let index = 0; index < 3; index++) {
      networks.push(
        await start((network) => {
          network.handle(PROTOCOL, OPTIONS, serve);
          network.subscribe('t', () => {});
        }),
      );
      for (const other of networks.slice(0, -1)) await networks[index]!.dial(other.addresses[0]!);
    }
    const [one, other, third] = networks as [Network, Network, Network];
    const channel = await one.open(third.self, PROTOCOL, OPTIONS);
    for (let index = 0; index < 20; index++) await channel.send(new Uint8Array(30_000));
    await channel.close();
    for await (const _message of channel.messages());
    other.publish('t', new Uint8Array(150));
    await sleep(systemClock, 500);

    // A socket belongs to the peer that listens on its port, or else to the dialer.
    const ports = networks.map((network) => Number(network.addresses[0]!.split('/')[4]));
    const owner = (socket: Socket) => {
      const listening = ports.indexOf(socket.localPort!);
      if (listening >= 0) return listening;
      const twin = sockets.find(({ remotePort }) => remotePort === socket.localPort)!;
      // Later peers dial earlier ones: each earlier one is dialed by the later ones in turn.
      const callers = sockets.filter((end) => end.localPort === twin.localPort);
      return ports.indexOf(twin.localPort!) + 1 + callers.indexOf(twin);
    };
    const expected = networks.map(() => ({ bytesSent: 0, bytesReceived: 0 }));
    for (const socket of sockets) {
      expected[owner(socket)]!.bytesSent += socket.bytesWritten;
      expected[owner(socket)]!.bytesReceived += socket.bytesRead;
    }
    expect(sockets).toHaveLength(6);
    expect(networks.map((network) => network.traffic())).toMatchObject(expected);
    expect(expected[0]!.bytesSent).toBeGreaterThan(600_000);

    await third.stop();
    const after = third.traffic();
    expect(after.bytesSent).toBeGreaterThanOrEqual(expected[2]!.bytesSent);
    await sleep(systemClock, 50);
    const ends = sockets.filter((socket) => socket.destroyed);
    expect(ends.length).toBeGreaterThanOrEqual(2);
    expect(third.traffic()).toEqual(after);
  });

  it.each([
    ['CHUNK_BYTES leave in one frame and two encrypted messages', CHUNK_BYTES, [1, 2]],
    ['one byte more leaves in another of each', CHUNK_BYTES + 1, [2, 3]],
  ] as const)('%s', async (_what, bytes, [frames, messages]) => {
    const yamuxHead = 12;
    const noiseLength = 2;
    const noiseTag = 16;
    const around = frames * yamuxHead + messages * (noiseLength + noiseTag);
    // The length prefix takes three bytes.
    const sent = await bytesFor((channel) => channel.send(new Uint8Array(10), new Uint8Array(bytes - 13)));
    expect(sent).toBe(bytes + around);
  });

  it('batches small messages sent in the same tick', async () => {
    const sent = await bytesFor(async (channel) => {
      for (let index = 0; index < 50; index++) await channel.send(new Uint8Array(99));
    });
    expect(sent).toBe(50 * 100 + 30);
  });

  it('delivers gossip between all peers that joined through one bootstrap peer', { tags: 'slow' }, async () => {
    const peers = MAX_GOSSIP_DEGREE + 6;
    const heard = new Map<Network, Set<string>>();
    const networks: Network[] = [];
    for (let index = 0; index < peers; index++) {
      const network = await start((each) => {
        heard.set(each, new Set());
        each.subscribe('topic', (from) => heard.get(each)!.add(from));
      });
      networks.push(network);
    }
    await Promise.all(networks.slice(1).map((network) => network.dial(networks[0]!.addresses[0]!)));
    while ([...heard.values()].some(({ size }) => size < peers - 1)) {
      for (const network of networks) network.publish('topic', Uint8Array.of(1));
      await sleep(systemClock, 250);
    }
    // After peer exchange, each peer has some neighbors and none has all.
    expect(Math.max(...networks.slice(1).map(({ connected }) => connected.size))).toBeLessThan(peers - 1);
  });

  it('limits a connection to MAX_INBOUND_STREAMS without affecting existing streams', async () => {
    const protocols = Array.from({ length: MAX_INBOUND_STREAMS / MAX_STREAMS + 1 }, (_, n) => `${PROTOCOL}/${n}`);
    const server = await start((network) => {
      for (const protocol of protocols) network.handle(protocol, OPTIONS, (channel) => void echo(channel));
    });
    const client = await start();
    await client.dial(server.addresses[0]!);
    const opened: Channel[] = [];
    for (const protocol of protocols) {
      const turn = Array.from({ length: MAX_STREAMS }, () => client.open(server.self, protocol, OPTIONS));
      for (const result of await Promise.allSettled(turn)) if (result.status === 'fulfilled') opened.push(result.value);
    }
    const answers = await Promise.allSettled(opened.map((channel) => askFor(channel, 3)));
    const served = answers.filter(({ status }) => status === 'fulfilled').length;
    expect(served).toBeLessThanOrEqual(MAX_INBOUND_STREAMS);
    // libp2p uses some of the streams itself.
    expect(served).toBeGreaterThan(MAX_INBOUND_STREAMS - 8);
  });

  it('distinguishes a crashed connection from a closed channel', async () => {
    let accept = (_channel: Channel) => {};
    const accepted = new Promise<Channel>((resolve) => {
      accept = resolve;
    });
    const { client, open } = await connected((channel) => accept(channel));
    const channel = await open();
    await channel.send(new Uint8Array(10));
    const reader = (await accepted).messages()[Symbol.asyncIterator]();
    expect((await reader.next()).value).toHaveLength(10);
    const lost = failureOf(reader.next(), 'STREAM_CLOSED');
    for (const socket of sockets) socket.destroy();
    expect((await lost).failure).toMatchObject({ peer: client.self });
    // Messages sent before the sender notices the crash are lost, like those in flight.
    const sending = (async () => {
      for (;;) {
        await channel.send(new Uint8Array(1));
        await sleep(systemClock, 1);
      }
    })();
    await failureOf(sending, 'STREAM_CLOSED');
  });

  it('reports an address in use, with a hint', async () => {
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const { port } = server.address() as { port: number };
    const taken = `/ip4/127.0.0.1/tcp/${port}`;
    const network = await createLibp2pNetwork({ listen: [taken], sharedKey });
    const { failure } = await failureOf(network.start(), 'ADDRESS_UNAVAILABLE');
    expect(failure).toMatchObject({ address: taken, problem: expect.stringContaining('EADDRINUSE') });
    await network.stop();
    await new Promise((resolve) => server.close(resolve));
  });

  it.each([
    '',
    'localhost:5000',
    '/ip4/127.0.0.1',
    '/ip4/127.0.0.1/udp/1',
    '/ip4/127.0.0.1/tcp/99999',
    '/ip4/1.1.1/tcp/1',
  ])('refuses the malformed address "%s"', async (address) => {
    const listening = await failureOf(createLibp2pNetwork({ listen: [address], sharedKey }), 'CONFIG_INVALID');
    expect(listening.failure).toMatchObject({ field: '--listen' });
    const network = await start();
    const dialing = await failureOf(network.dial(address), 'CONFIG_INVALID');
    expect(dialing.failure).toMatchObject({ field: '--join' });
  });

  it('fails a dial that is unanswered, reaches the wrong peer, or is aborted', async () => {
    const one = await start();
    const other = await start();
    const nobody = '/ip4/127.0.0.1/tcp/1';
    const wrong = `${other.addresses[0]!.split('/p2p/')[0]}/p2p/${peerIdFromPrivateKey(await generateKeyPair('Ed25519'))}`;
    for (const address of [nobody, wrong]) {
      const { failure } = await failureOf(one.dial(address), 'JOIN_FAILED');
      expect(failure).toMatchObject({ address });
    }
    await failureOf(one.dial(other.addresses[0]!, AbortSignal.abort()), 'JOIN_FAILED');
  });

  it('stops although a channel is full and nobody reads it', async () => {
    const { client, open } = await connected();
    const channel = await open();
    const sending = failureOf(async () => {
      for (;;) await channel.send(new Uint8Array(100_000));
    }, 'STREAM_CLOSED');
    await sleep(systemClock, 200);
    await client.stop();
    await sending;
    while (!sockets.every(({ destroyed }) => destroyed)) await sleep(systemClock, 20);
    expect(sockets.map(({ destroyed }) => destroyed)).toEqual([true, true]);
  });

  it('limits the channels of one protocol over a connection', async () => {
    const { open } = await connected();
    const channels: Channel[] = [];
    for (let index = 0; index < MAX_STREAMS + 6; index++) channels.push(await open());
    let refused: PromiseRejectedResult[] = [];
    while (refused.length < 6) {
      await sleep(systemClock, 200);
      const sends = await Promise.allSettled(channels.map((channel) => channel.send(new Uint8Array(1))));
      refused = sends.filter((send) => send.status === 'rejected');
    }
    expect(refused).toHaveLength(6);
    for (const { reason } of refused) expect(isFailure(reason, 'STREAM_CLOSED')).toBe(true);
  });
});
