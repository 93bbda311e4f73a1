import { expect, it, onTestFinished } from 'vitest';
import type { Network } from '../../../../protocols/network.ts';
import { createLibp2pNetwork } from '../../../../protocols/transports/libp2p/network.ts';
import { sleep } from '../../../../src/system/clock.ts';
import { systemClock } from '../../../../src/system/system-clock.ts';
import { sharedKey } from '../../../support/test-key.ts';

const OPTIONS = { maxMessageBytes: 1000 };
const MESSAGES = 400;

async function start(prepare: (network: Network) => void = () => {}): Promise<Network> {
  const network = await createLibp2pNetwork({ listen: ['/ip4/127.0.0.1/tcp/0'], sharedKey });
  onTestFinished(() => network.stop());
  prepare(network);
  await network.start();
  return network;
}

it('small messages cause few window updates', async () => {
  let read = 0;
  const server = await start((network) =>
    network.handle('/test/1', OPTIONS, async (channel) => {
      for await (const _ of channel.messages()) read++;
    }),
  );
  const client = await start();
  await client.dial(server.addresses);
  const channel = await client.open(server.self, '/test/1', OPTIONS);
  const before = server.traffic().bytesSent;
  for (let sent = 1; sent <= MESSAGES; sent++) {
    await channel.send(new Uint8Array(500));
    while (read < sent) await sleep(systemClock, 0);
  }
  // Each window update takes 30 bytes in a packet of its own.
  expect(server.traffic().bytesSent - before).toBeLessThan(15 * MESSAGES);
  await channel.close();
});
