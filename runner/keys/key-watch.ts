import { LAN } from '../../protocols/transports/libp2p/host-port.ts';
import type { KeyComparison } from '../../protocols/transports/libp2p/key-probe.ts';
import type { ProbingNetwork } from '../../protocols/transports/libp2p/network.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { sleep } from '../../src/system/clock.ts';
import { systemClock } from '../../src/system/system-clock.ts';

/** The delay before each probe. Most dials succeed sooner, and then nothing is probed. */
const PROBE_INTERVAL_MS = 1_000;
const PROBE_TIMEOUT_MS = 10_000;

const problems: Partial<Record<KeyComparison, string>> = {
  different: 'the peer there has a different key',
  'only-theirs': 'the peer there requires a key, but this peer has none',
  'only-ours': 'the peer there has no key, but this peer has one',
};

/** Settles like `joining`, but throws JOIN_FAILED as soon as a peer at one of the addresses proves to have another key. */
export async function unlessKeysDiffer<T>(
  network: ProbingNetwork,
  addresses: readonly string[],
  joining: Promise<T>,
): Promise<T> {
  const end = new AbortController();
  // Peers with another key do not find each other on the local network.
  const watching = Promise.all(
    addresses.filter((address) => address !== LAN).map((address) => watch(network, address, end.signal)),
  );
  try {
    return await Promise.race([joining, watching.then(() => joining)]);
  } finally {
    end.abort();
  }
}

async function watch(network: ProbingNetwork, address: string, signal: AbortSignal): Promise<void> {
  const isOver = () => signal.aborted || network.connected.size > 0;
  for (;;) {
    await sleep(systemClock, PROBE_INTERVAL_MS, signal);
    if (isOver()) return;
    const comparison = await network.compareKeys(address, AbortSignal.timeout(PROBE_TIMEOUT_MS));
    if (comparison === 'same' || isOver()) return;
    const problem = problems[comparison];
    if (problem === undefined) continue;
    const hint = 'pass the same key file to every peer, as the key option or in MURMUR_KEY';
    throw new MurmurError({ code: 'JOIN_FAILED', address, problem, hint });
  }
}
