import { once } from 'node:events';
import { get } from 'node:http';
import { Worker } from 'node:worker_threads';
import { expect, onTestFinished, test } from 'vitest';
import { tunnelTo } from '../../../../protocols/transports/libp2p/websocket/proxy-tunnel.ts';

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

test('a request takes a tunnel even if the server has already answered the TLS handshake', async () => {
  const hasAnswered = new Int32Array(new SharedArrayBuffer(4));
  const proxy = new Worker(PROXY, { eval: true, workerData: hasAnswered });
  onTestFinished(async () => void (await proxy.terminate()));
  const [port] = await once(proxy, 'message');
  const url = new URL('wss://relay.example.org');
  const tunnel = await tunnelTo(url, new URL(`http://127.0.0.1:${port}`), new AbortController().signal);
  const request = get({ createConnection: () => tunnel });
  // A busy machine holds up this thread in the same way.
  Atomics.wait(hasAnswered, 0, 0, 500);
  const [error] = await once(request, 'error');
  expect(error.message).toContain('SSL routines');
});
