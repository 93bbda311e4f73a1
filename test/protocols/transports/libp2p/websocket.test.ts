import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, expect, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { parseAddress, urlOf } from '../../../../protocols/transports/libp2p/addresses.ts';
import { MAX_WEBSOCKET_MESSAGE_BYTES } from '../../../../protocols/transports/libp2p/constants.ts';
import { createLibp2pNetwork, type ProbingNetwork } from '../../../../protocols/transports/libp2p/network.ts';
import type { Libp2pNetworkInit } from '../../../../protocols/transports/libp2p/node-options.ts';

const KEY = new Uint8Array(32).fill(7);
const TCP = '/ip4/127.0.0.1/tcp/0';
const WEBSOCKET = `${TCP}/ws`;
const dedicatedRelay = { bytesPerSecond: 1e9 };

const networks: ProbingNetwork[] = [];
afterEach(async () => {
  vi.unstubAllEnvs();
  await Promise.all(networks.splice(0).map((network) => network.stop()));
});

async function start(init: Partial<Libp2pNetworkInit>): Promise<ProbingNetwork> {
  const network = await createLibp2pNetwork({ listen: [], sharedKey: KEY, ...init });
  networks.push(network);
  await network.start();
  return network;
}

const urlOfListener = (network: ProbingNetwork) => urlOf(parseAddress(network.addresses[0]!, 'address'));

test('a relay connects a peer on WebSocket with one on TCP', async () => {
  const relay = await start({ listen: [WEBSOCKET, TCP], dedicatedRelay });
  const [overWebSocket, overTcp] = [true, false].map((wanted) =>
    relay.addresses.filter((address) => address.includes('/ws/') === wanted),
  );
  const peer = await start({ listen: [TCP], relays: overWebSocket! });
  const visitor = await start({ relays: overTcp! });
  await vi.waitFor(() => expect(visitor.pathTo(peer.self)).toBe('relayed'), { timeout: 60_000 });
});

test.each([
  ['same', KEY],
  ['different', new Uint8Array(32).fill(8)],
])('the key probe reports "%s"', async (comparison, sharedKey) => {
  const listener = await start({ listen: [WEBSOCKET] });
  const dialer = await start({ sharedKey });
  expect(await dialer.compareKeys(listener.addresses[0]!, AbortSignal.timeout(60_000))).toBe(comparison);
});

test('an oversized message closes its connection, and the listener goes on', async () => {
  const listener = await start({ listen: [WEBSOCKET] });
  const stranger = new WebSocket(urlOfListener(listener)).on('error', () => {});
  await once(stranger, 'open');
  stranger.send(Buffer.alloc(MAX_WEBSOCKET_MESSAGE_BYTES + 1));
  await new Promise((resolve) => stranger.on('close', resolve));
  expect(await (await start({})).dial(listener.addresses)).toBe(listener.self);
});

test('a ping is answered, as tunnels expect', async () => {
  const tunnel = new WebSocket(urlOfListener(await start({ listen: [WEBSOCKET] }))).on('error', () => {});
  await once(tunnel, 'open');
  tunnel.ping('still there?');
  expect(`${await once(tunnel, 'pong')}`).toBe('still there?');
});

test('stopping closes sockets that have not finished their handshake', async () => {
  const listener = await start({ listen: [WEBSOCKET] });
  const url = urlOfListener(listener);
  const silent = connect(Number(url.port), url.hostname).resume();
  const keyless = new WebSocket(url);
  await once(keyless, 'message');
  const closed = [silent, keyless].map(
    (each) => new Promise((resolve) => each.on('error', () => {}).on('close', resolve)),
  );
  await listener.stop();
  await Promise.all(closed);
  expect([silent.destroyed, keyless.readyState]).toEqual([true, WebSocket.CLOSED]);
});

test('a port that is in use is reported', async () => {
  const { port } = urlOfListener(await start({ listen: [WEBSOCKET] }));
  await expect(start({ listen: [`/ip4/127.0.0.1/tcp/${port}/ws`] })).rejects.toThrow(/EADDRINUSE/);
});

test('a listener leaves TLS to a reverse proxy', async () => {
  await expect(start({ listen: [`${TCP}/tls/ws`] })).rejects.toThrow(/put a reverse proxy or a tunnel in front/);
});

test('a proxy that is down is named without its password, and NO_PROXY bypasses it', async () => {
  const listener = await start({ listen: [WEBSOCKET] });
  const gone = await start({ listen: [WEBSOCKET] });
  const { host } = urlOfListener(gone);
  await gone.stop();
  const dialer = await start({});
  vi.stubEnv('http_proxy', `me:secret@${host}`);
  await expect(dialer.dial(listener.addresses)).rejects.toThrow(
    `through the proxy http://${host}: connect ECONNREFUSED`,
  );
  vi.stubEnv('no_proxy', '127.0.0.1');
  expect(await dialer.dial(listener.addresses)).toBe(listener.self);
});
