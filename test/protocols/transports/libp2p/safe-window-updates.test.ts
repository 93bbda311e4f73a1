import { multiaddrConnectionPair } from '@libp2p/utils';
import { yamux } from '@libp2p/yamux';
import { expect, test, vi } from 'vitest';
import { withSafeWindowUpdates } from '../../../../protocols/transports/libp2p/safe-window-updates.ts';

test('a stream that is opened just before its connection stops accepting writes is closed', async () => {
  const [connection] = multiaddrConnectionPair();
  const muxer = withSafeWindowUpdates(yamux({ enableKeepAlive: false })()).createStreamMuxer(connection);
  const opening = muxer.createStream();
  Object.assign(connection, { writeStatus: 'closed' });
  expect((await opening).status).not.toBe('open');
  expect(muxer.status).toBe('closed');
});

test('a ping that arrives after the connection has stopped accepting writes closes the connection', async () => {
  const [ours, theirs] = multiaddrConnectionPair();
  const muxer = withSafeWindowUpdates(yamux({ enableKeepAlive: false })()).createStreamMuxer(ours);
  Object.assign(ours, { writeStatus: 'closed' });
  theirs.send(Uint8Array.of(0, 2, 0, 1, 0, 0, 0, 0, 0, 0, 0, 1));
  await vi.waitFor(() => expect(muxer.status).toBe('closed'));
});
