import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { EventFeed } from '../../../../runner/results/sinks/event-feed.ts';
import { testManifest } from '../../../support/manifest.ts';

test('a client that does not read its events is disconnected', async () => {
  const feed = new EventFeed(testManifest());
  const server = createServer((_, response) => feed.serve(response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
  socket.on('error', () => {}).pause();
  onTestFinished(() => void socket.destroy());
  const [[, response]] = await Promise.all([
    once(server, 'request'),
    socket.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n'),
  ]);
  const event = { atMs: 0, peer: 'one', type: 'warning', code: 'LONG', message: 'x'.repeat(2 ** 20) } as const;
  for (let n = 0; n < 60; n++) feed.event(event);
  expect(response.destroyed).toBe(true);
});
