import { LAN } from '../../protocols/transports/libp2p/host-port.ts';
import type { KeyComparison } from '../../protocols/transports/libp2p/key-probe.ts';
import type { ProbingNetwork } from '../../protocols/transports/libp2p/network.ts';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import type { Warn } from '../../src/support/warnings.ts';
import { sleep } from '../../src/system/clock.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { KEY_VARIABLE } from './key-file.ts';
import { userKeyFile } from './run-key.ts';

/** The delay before each probe. Most dials succeed sooner, and then nothing is probed. */
const PROBE_INTERVAL_MS = 1_000;
const PROBE_TIMEOUT_MS = 10_000;

export function keysDiffer(address: string): MurmurError {
  const hint =
    `if that machine is yours too, copy its user key to ${userKeyFile()} here; ` +
    `otherwise, create a key with murmur key FILE, and start every peer with it, as the key option or in ${KEY_VARIABLE}`;
  return new MurmurError({ code: 'JOIN_FAILED', address, problem: 'the peer there has a different key', hint });
}

/**
 * Settles like `joining`, but throws JOIN_FAILED as soon as the peers at the addresses prove to have another key. While
 * some address has not answered, it only warns, because the other key may belong to another user's run on that host.
 */
export async function unlessKeysDiffer<T>(
  network: ProbingNetwork,
  addresses: readonly string[],
  warn: Warn,
  joining: Promise<T>,
): Promise<T> {
  const end = new AbortController();
  const isOver = () => end.signal.aborted || network.connected.size > 0;
  // Peers with another key do not find each other on the local network.
  const unanswered = new Set(addresses.filter((address) => address !== LAN));
  let difference: MurmurError | undefined;
  const watch = async (address: string) => {
    let comparison: KeyComparison = 'unknown';
    while (comparison === 'unknown') {
      await sleep(systemClock, PROBE_INTERVAL_MS, end.signal);
      if (isOver()) return;
      comparison = await network.compareKeys(address, AbortSignal.timeout(PROBE_TIMEOUT_MS));
    }
    if (isOver()) return;
    unanswered.delete(address);
    if (comparison === 'different') difference = keysDiffer(address);
    if (difference !== undefined && unanswered.size === 0) throw difference;
    if (comparison === 'different') warn('KEY_DIFFERS', difference!.message);
  };
  try {
    return await Promise.race([joining, Promise.all([...unanswered].map(watch)).then(() => joining)]);
  } catch (error) {
    throw isFailure(error, 'JOIN_FAILED') ? (difference ?? error) : error;
  } finally {
    end.abort();
  }
}
