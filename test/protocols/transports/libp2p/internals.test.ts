import { noise } from '@chainsafe/libp2p-noise';
import { circuitRelayServer, circuitRelayTransport } from '@libp2p/circuit-relay-v2';
import { identify } from '@libp2p/identify';
import { preSharedKey } from '@libp2p/pnet';
import { tcp } from '@libp2p/tcp';
import { multiaddrConnectionPair } from '@libp2p/utils';
import { yamux } from '@libp2p/yamux';
import { createLibp2p } from 'libp2p';
import { afterAll, expect, test, vi } from 'vitest';
import { formatSharedKey } from '../../../../protocols/transports/libp2p/shared-key.ts';

// The transport patches or reads these private members. This checks them on unpatched nodes, so that an upgrade of
// libp2p that moves one fails here with its name, and not as a hang somewhere else.

// biome-ignore lint/suspicious/noExplicitAny: private members have no types
type Internals = any;

const PROTOCOL = '/test/1';

function createNode() {
  return createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp(), circuitRelayTransport()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    services: { identify: identify(), relay: circuitRelayServer(), components: (components) => ({ components }) },
  });
}

const [node, other] = await Promise.all([createNode(), createNode()]);
afterAll(() => Promise.all([node.stop(), other.stop()]));
await other.handle(PROTOCOL, (stream) => void stream.send(Uint8Array.of(1)));
const connection: Internals = await node.dial(other.getMultiaddrs());
const stream: Internals = await connection.newStream(PROTOCOL);
await stream[Symbol.asyncIterator]().next();
const { components }: Internals = node.services.components;
const circuits = components.transportManager.getTransports().find((each: object) => 'discovery' in each);
const objects: Internals = { connection, stream, components, circuits, relay: node.services.relay };

test.each([
  ['counted-tcp.ts', 'connection.maConn.socket.bytesWritten', 'number'],
  ['path-monitor.ts', 'connection.maConn.socket.bytesRead', 'number'],
  ['gathered-writes.ts', 'connection.maConn.sendData', 'function'],
  ['safe-window-updates.ts', 'connection.muxer.sendFrame', 'function'],
  ['safe-window-updates.ts', 'connection.muxer.onTransportClosed', 'function'],
  ['rare-window-updates.ts', 'connection.muxer.onRemoteStream', 'function'],
  ['rare-window-updates.ts', 'stream.sendWindowUpdate', 'function'],
  ['rare-window-updates.ts', 'stream.recvWindow', 'number'],
  ['rare-window-updates.ts', 'stream.recvWindowCapacity', 'number'],
  ['stream-meter.ts', 'stream.sendData', 'function'],
  ['stream-meter.ts', 'stream.onData', 'function'],
  ['budget/paced-stream.ts', 'stream.processSendQueue', 'function'],
  ['budget/paced-stream.ts', 'stream.writableNeedsDrain', 'boolean'],
  ['dialer.ts', 'components.transportManager.dial', 'function'],
  ['own-addresses.ts', 'components.addressManager.confirmObservedAddr', 'function'],
  ['relay/circuit-transport.ts', 'circuits.reservationStore.addRelay', 'function'],
  ['relay/relay-server.ts', 'relay.handleConnect', 'function'],
  ['relay/relay-server.ts', 'relay.stopHop', 'function'],
] as const)('%s needs %s to be a %s', (_file, path, type) => {
  expect(path.split('.').reduce((object, name) => object?.[name], objects)).toBeTypeOf(type);
});

test.each(['inboundXor', 'outboundXor'])('key-protector.ts needs %s to be a cipher', async (name) => {
  const protector = preSharedKey({ psk: Buffer.from(formatSharedKey(new Uint8Array(32))) })();
  const [protectedOne]: Internals[] = await Promise.all(
    multiaddrConnectionPair().map((each) => protector.protect(each)),
  );
  expect(protectedOne[name]).toMatchObject({ update: expect.any(Function), finalize: expect.any(Function) });
});

test('rare-window-updates.ts needs 3 to be the state of an established stream', () => {
  expect(stream).toHaveProperty('state', 3);
});

test('safe-window-updates.ts needs a stream to open with a frame of type 1', async () => {
  const sendFrame = vi.spyOn(connection.muxer, 'sendFrame');
  await connection.newStream(PROTOCOL);
  expect(sendFrame).toHaveBeenCalledWith(expect.objectContaining({ type: 1, flag: 1 }));
});

test('dialer.ts needs the progress event that follows the TCP connection', async () => {
  const events: string[] = [];
  const options = { signal: new AbortController().signal, onProgress: ({ type }: Event) => events.push(type) };
  await components.transportManager.dial(other.getMultiaddrs()[0], options);
  expect(events).toContain('upgrader:encrypt-outbound-connection');
});
