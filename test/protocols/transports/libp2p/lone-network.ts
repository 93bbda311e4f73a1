import { createInterface } from 'node:readline';
import { createLibp2pNetwork } from '../../../../protocols/transports/libp2p/network.ts';
import { sharedKey } from '../../../support/test-key.ts';

/** A child process that listens on the addresses in its arguments, prints its addresses, and dials its input. */
const network = await createLibp2pNetwork({ listen: process.argv.slice(2), sharedKey });
await network.start();
const tell = (told: unknown) => console.log(JSON.stringify(told));
tell(network.addresses);
for await (const line of createInterface({ input: process.stdin })) {
  const addresses = JSON.parse(line) as string[];
  await network.dial(addresses).then(tell, (error: Error) => tell(error.message));
}
await network.stop();
