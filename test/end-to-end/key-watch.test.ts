import { expect, onTestFinished, test } from 'vitest';
import { createLibp2pNetwork } from '../../protocols/transports/libp2p/network.ts';
import { drawSharedKey } from '../../protocols/transports/libp2p/shared-key.ts';
import { unlessKeysDiffer } from '../../runner/keys/key-watch.ts';
import { freePort } from '../../runner/local/free-port.ts';
import { until } from './built-murmur.ts';

async function startNetwork() {
  const network = await createLibp2pNetwork({ listen: ['/ip4/127.0.0.1/tcp/0'], sharedKey: drawSharedKey() });
  onTestFinished(() => network.stop());
  await network.start();
  return network;
}

test('another key at one address only warns while a second address may still answer', async () => {
  const [own, other] = await Promise.all([startNetwork(), startNetwork()]);
  const addresses = [other.addresses[0]!, `/ip4/127.0.0.1/tcp/${await freePort()}`];
  const warnings: string[] = [];
  await unlessKeysDiffer(
    own,
    addresses,
    (code) => warnings.push(code),
    until(() => warnings.length > 0),
  );
  expect(warnings).toEqual(['KEY_DIFFERS']);
});
