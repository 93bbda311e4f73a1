import { once } from 'node:events';
import type { MessageStream } from '@libp2p/interface';
import { multiaddrConnectionPair } from '@libp2p/utils';
import { expect, test } from 'vitest';
import { connectionProtector } from '../../../support/test-key.ts';

const protector = connectionProtector();

const connect = () => Promise.all(multiaddrConnectionPair({ delay: 0 }).map((each) => protector.protect(each)));

async function expectToArrive(from: MessageStream, to: MessageStream, length: number) {
  const sent = Buffer.alloc(length, 'murmuration');
  const pieces: Uint8Array[] = [];
  await new Promise<void>((resolve) => {
    const onMessage = ({ data }: { data: { subarray(): Uint8Array } }) => {
      pieces.push(data.subarray());
      if (pieces.reduce((sum, piece) => sum + piece.length, 0) < length) return;
      to.removeEventListener('message', onMessage);
      resolve();
    };
    to.addEventListener('message', onMessage);
    from.send(sent);
  });
  expect(Buffer.concat(pieces).equals(sent)).toBe(true);
}

/** Ciphers that grow their memory for each other fail within a thousand messages. */
async function expectManyMessagesToArrive([one, other]: MessageStream[]) {
  for (let count = 0; count < 1_000; count++) await expectToArrive(one!, other!, 100);
}

test('a write that is larger than the memory of the ciphers leaves the connection usable', async () => {
  const pair = await connect();
  await expectToArrive(pair[0]!, pair[1]!, 1_000_003);
  await expectManyMessagesToArrive(pair);
});

test('closed connections return the memory of their ciphers', { tags: 'slow' }, async () => {
  const lasting = await connect();
  for (let batch = 0; batch < 30; batch++) {
    const connections = (await Promise.all(Array.from({ length: 100 }, connect))).flat();
    const closed = connections.map((each) => once(each as EventTarget, 'close'));
    for (const each of connections) each.abort(new Error('done'));
    await Promise.all(closed);
  }
  await expectManyMessagesToArrive(lasting);
});
