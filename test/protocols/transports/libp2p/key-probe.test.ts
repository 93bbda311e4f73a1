import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { createLibp2pNetwork } from '../../../../protocols/transports/libp2p/network.ts';
import { KEY_BYTES } from '../../../../protocols/transports/libp2p/shared-key.ts';

const key = new Uint8Array(KEY_BYTES).fill(1);
const other = new Uint8Array(KEY_BYTES).fill(2);
const nonce = Buffer.alloc(24, 0xc3);

async function start(sharedKey: Uint8Array) {
  const network = await createLibp2pNetwork({ listen: ['/ip4/127.0.0.1/tcp/0'], sharedKey });
  await network.start();
  onTestFinished(() => network.stop());
  return network;
}

test.each([
  ['same', key, key],
  ['different', key, other],
] as const)('a probe finds that the keys are %s', async (expected, ours, theirs) => {
  const [one, two] = [await start(ours), await start(theirs)];
  // What a listener makes of noise depends on the random nonces. It rarely stalls, and then the probe is repeated.
  for (let probes = 0; probes < 5; probes++) {
    let found = 'unknown';
    while (found === 'unknown') found = await one.compareKeys(two.addresses[0]!, AbortSignal.timeout(5_000));
    expect(found).toBe(expected);
  }
  expect(two.connected.size).toBe(0);
});

test.each<[string, (socket: Socket) => void]>([
  ['a proxy that accepts and closes', (socket) => socket.end()],
  ['a proxy that resets', (socket) => socket.resetAndDestroy()],
  ['a proxy that answers in HTTP', (socket) => socket.end('HTTP/1.1 503 Service Unavailable\r\n\r\n')],
  ['a peer that is too busy to answer', () => {}],
  ['a peer that stalls after its nonce', (socket) => socket.write(nonce)],
])('%s is not taken for a peer with another key', async (_, serve) => {
  const server = createServer((socket) => serve(socket.on('error', () => {}).resume())).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const address = `/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`;
  expect(await (await start(key)).compareKeys(address, AbortSignal.timeout(300))).toBe('unknown');
});
