/**
 * Visits addresses as a peer and as an HTTP client, and prints what each has given it. Its arguments are the addresses,
 * joined by commas, and a key file if it is not to use the default key.
 */
import { toMultiaddr } from '../../protocols/transports/libp2p/host-port.ts';
import { createLibp2pNetwork } from '../../protocols/transports/libp2p/network.ts';
import { readRunKey } from '../../runner/keys/run-key.ts';

/** A refused connection ends sooner. */
const TIMEOUT_MS = 120_000;

const [addresses, keyFile] = process.argv.slice(2);
const network = await createLibp2pNetwork({ listen: [], sharedKey: await readRunKey(keyFile) });
await network.start();

async function visitAsPeer(address: string) {
  const target = toMultiaddr(address, 'join');
  const comparison = await network.compareKeys(target, AbortSignal.timeout(TIMEOUT_MS));
  const dial = network.dial(target, AbortSignal.timeout(comparison === 'same' ? TIMEOUT_MS : 1_000));
  return dial.then(
    () => 'admitted',
    () => (comparison === 'different' ? 'turned away' : 'closed'),
  );
}

/** Returns the status of the response, or null if there is none. */
function visitByHttp(address: string) {
  return fetch(`http://${address}/events`, { signal: AbortSignal.timeout(TIMEOUT_MS) }).then(
    ({ status }) => status,
    () => null,
  );
}

const visits = addresses!
  .split(',')
  .filter(Boolean)
  .map(async (address) => ({ peer: await visitAsPeer(address), http: await visitByHttp(address) }));
process.stdout.write(JSON.stringify(await Promise.all(visits)), () => process.exit());
