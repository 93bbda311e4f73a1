import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { Worker } from 'node:worker_threads';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { WebSocketServer } from 'ws';
import { openWebSocket } from '../../../../protocols/transports/libp2p/websocket/open-websocket.ts';
import { TunnelAgent } from '../../../../protocols/transports/libp2p/websocket/proxy-tunnel.ts';

/** Opens a tunnel, answers the TLS handshake with plain text, and then sets the flag. */
const PROXY = `
const { parentPort, workerData: flag } = require('node:worker_threads');
const server = require('node:net').createServer((client) => {
  client.on('error', () => {}).once('data', () => {
    client.write('HTTP/1.1 200 OK\\r\\n\\r\\n');
    client.once('data', () => client.write('this is not TLS', () => Atomics.store(flag, 0, 1) && Atomics.notify(flag, 0)));
  });
}).listen(0, '127.0.0.1', () => parentPort.postMessage(server.address().port));
`;

const RELAY = new URL('wss://relay.example.org');

beforeEach(() => void vi.stubEnv('no_proxy', 'none.example.org'));
afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

/** Sets a proxy for both schemes, which passes each CONNECT request to `answer`. */
async function useProxy(answer: (client: Socket, request: string) => void, credentials = ''): Promise<void> {
  const server = createServer((client) =>
    client.on('error', () => {}).once('data', (data) => answer(client, `${data}`)),
  );
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const address = `http://${credentials}127.0.0.1:${(server.address() as AddressInfo).port}`;
  for (const name of ['http_proxy', 'https_proxy']) vi.stubEnv(name, address);
}

test('a tunnel is opened with the password, and outlives the signal of its dial', async () => {
  const relay = new WebSocketServer({ host: '127.0.0.1', port: 0 });
  onTestFinished(() => relay.close());
  relay.on('connection', (socket) => socket.on('message', (message) => socket.send(message)));
  await once(relay, 'listening');
  let received = '';
  await useProxy((client, request) => {
    received = request;
    client.write('HTTP/1.1 200 OK\r\n\r\n');
    client.pipe(connect((relay.address() as AddressInfo).port, '127.0.0.1')).pipe(client);
  }, 'me:p%40ss@');
  const dial = new AbortController();
  const { webSocket } = await openWebSocket(new URL('ws://relay.example.org'), dial.signal);
  onTestFinished(() => webSocket.terminate());
  dial.abort();
  webSocket.resume();
  webSocket.send('hello');
  expect(`${(await once(webSocket, 'message'))[0]}`).toBe('hello');
  expect(received).toMatch(/^CONNECT relay.example.org:80 /);
  expect(received).toContain(`Basic ${btoa('me:p@ss')}`);
});

test.each([
  [407, 'it refused the connection with status 407 (add your credentials'],
  [403, 'it refused the connection with status 403'],
  [302, 'it refused the connection with status 302'],
])('status %i is reported as the answer of the proxy', async (status, message) => {
  await useProxy((client) => client.end(`HTTP/1.1 ${status} No\r\n\r\n`));
  await expect(openWebSocket(RELAY, new AbortController().signal)).rejects.toThrow(message);
});

test('an aborted dial closes its connection to a silent proxy', async () => {
  const dial = new AbortController();
  const closed = Promise.withResolvers();
  await useProxy((client) => {
    client.on('close', closed.resolve);
    dial.abort();
  });
  await expect(openWebSocket(RELAY, dial.signal)).rejects.toThrow('through the proxy');
  await closed.promise;
});

test('a request takes a tunnel even if the server has already answered the TLS handshake', async () => {
  const hasAnswered = new Int32Array(new SharedArrayBuffer(4));
  const proxy = new Worker(PROXY, { eval: true, workerData: hasAnswered });
  onTestFinished(async () => void (await proxy.terminate()));
  const [port] = await once(proxy, 'message');
  vi.stubEnv('https_proxy', `http://127.0.0.1:${port}`);
  const openTunnel = TunnelAgent.prototype.connect;
  vi.spyOn(TunnelAgent.prototype, 'connect').mockImplementation(async function (this: unknown, ...args) {
    const tunnel = await openTunnel.apply(this, args);
    // A busy machine holds up this thread in the same way.
    Atomics.wait(hasAnswered, 0, 0, 500);
    return tunnel;
  });
  await expect(openWebSocket(RELAY, new AbortController().signal)).rejects.toThrow('SSL routines');
});
