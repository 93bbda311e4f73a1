import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import type { Channel, Network } from '../../../../protocols/network.ts';
import { createLibp2pNetwork } from '../../../../protocols/transports/libp2p/network.ts';
import type { Libp2pNetworkInit } from '../../../../protocols/transports/libp2p/node-options.ts';

const KEY = new Uint8Array(32).fill(7);
const LISTEN = ['/ip4/127.0.0.1/tcp/0'];
const PROTOCOL = '/murmuration/test/1';
const PIECE = new Uint8Array(2 ** 16);
const OPTIONS = { maxMessageBytes: PIECE.length };
const soon = (check: () => void) => vi.waitFor(check, { timeout: 60_000 });

const networks: Network[] = [];
afterEach(() => Promise.all(networks.splice(0).map((network) => network.stop())));

async function start(init: Partial<Libp2pNetworkInit>, serve: (channel: Channel) => void = () => {}) {
  const network = await createLibp2pNetwork({ listen: LISTEN, sharedKey: KEY, ...init });
  networks.push(network);
  network.handle(PROTOCOL, OPTIONS, serve);
  await network.start();
  return network;
}

/** A relay, a peer that is reserved at it, and a visitor. A visitor has no WebRTC, so their connection stays relayed. */
async function relayedPair(serve: (channel: Channel) => void, bytesPerSecond = 1e9) {
  const relay = await start({ dedicatedRelay: { bytesPerSecond } });
  const peer = await start({ relays: relay.addresses }, serve);
  await soon(() => expect(peer.addresses.at(-1)).toContain('/p2p-circuit/'));
  const visitor = await start({ listen: [], relays: relay.addresses });
  await soon(() => expect([...visitor.connected]).toEqual([peer.self]));
  await soon(() => expect([...peer.connected]).toEqual([visitor.self]));
  return { relay, peer, visitor };
}

test('a peer is found through a relay, which does not count as a peer', async () => {
  const { relay, peer, visitor } = await relayedPair(() => {});
  expect(visitor.pathTo(peer.self)).toBe('relayed');
  expect(visitor.pathTo(relay.self)).toBeNull();
});

test('a relay forwards no faster than its limit', async () => {
  const pieces = 64;
  const bytesPerSecond = 2e6;
  const { peer, visitor } = await relayedPair(async (channel) => {
    for (let sent = 0; sent < pieces; sent++) await channel.send(PIECE);
    await channel.close();
  }, bytesPerSecond);
  const startMs = Date.now();
  let received = 0;
  for await (const _ of (await visitor.open(peer.self, PROTOCOL, OPTIONS)).messages()) received++;
  expect(received).toBe(pieces);
  // The last window is forwarded before the relay pauses for it.
  expect(Date.now() - startMs).toBeGreaterThan((1000 * (pieces * PIECE.length - 2 ** 21)) / bytesPerSecond);
});

test('peers upgrade to WebRTC, keep backpressure on it, and outlive the relay', async () => {
  const relay = await start({ dedicatedRelay: { bytesPerSecond: 1e9 } });
  const pieces = 256;
  let sent = 0;
  const one = await start({ relays: relay.addresses }, async (channel) => {
    for (; sent < pieces; sent++) await channel.send(PIECE);
    await channel.close();
  });
  const other = await start({ relays: relay.addresses });
  await soon(() => expect([one.pathTo(other.self), other.pathTo(one.self)]).toEqual(['direct', 'direct']));
  await relay.stop();
  const channel = await other.open(one.self, PROTOCOL, OPTIONS);
  await sleep(500);
  expect(sent).toBeLessThan(pieces / 4);
  let received = 0;
  for await (const _ of channel.messages()) received++;
  expect(received).toBe(pieces);
  expect(one.traffic().bytesSent).toBeGreaterThan(pieces * PIECE.length);
});

test('with another key, neither the relay nor the peer behind it can be dialed', async () => {
  const { relay, peer, visitor } = await relayedPair(() => {});
  const stranger = await start({ sharedKey: new Uint8Array(32).fill(8) });
  const addresses = [...relay.addresses, ...peer.addresses];
  await expect(stranger.dial(addresses, AbortSignal.timeout(1_500))).rejects.toMatchObject({ code: 'JOIN_FAILED' });
  expect(stranger.connected.size).toBe(0);
  expect([...relay.connected].sort()).toEqual([peer.self, visitor.self].sort());
});

test('STUN answers a host with a keyed connection, and no other', async () => {
  const { relay } = await relayedPair(() => {});
  const port = Number(relay.addresses[0]!.split('/')[4]);
  const request = Buffer.from(`000100002112a442${'ab'.repeat(12)}`, 'hex');
  const ask = async (from: string) => {
    const socket = createSocket('udp4').bind(0, from);
    await once(socket, 'listening');
    socket.send(request, port, '127.0.0.1');
    const response = await Promise.race([once(socket, 'message'), sleep(1_000, null)]);
    const own = socket.address().port;
    socket.close();
    return response && { isOwnPort: (response[0].readUInt16BE(26) ^ 0x2112) === own };
  };
  expect(await ask('127.0.0.1')).toEqual({ isOwnPort: true });
  if (process.platform === 'linux') expect(await ask('127.0.0.2')).toBeNull();
});

test('a relay warns if its UDP port is taken, and still relays', async () => {
  const warnings: string[] = [];
  const relay = await start({ dedicatedRelay: { bytesPerSecond: 1e9 }, onWarning: (code) => warnings.push(code) });
  const occupant = createSocket('udp4').bind(Number(relay.addresses[0]!.split('/')[4]), '127.0.0.1');
  onTestFinished(() => void occupant.close());
  await once(occupant, 'listening');
  const peer = await start({ relays: relay.addresses });
  await soon(() => expect(warnings).toEqual(['STUN_UNAVAILABLE']));
  await soon(() => expect(peer.addresses.at(-1)).toContain('/p2p-circuit/'));
});
