import { fetchGreeting, Hello } from '../../protocols/hello/hello.ts';
import type { Network } from '../../protocols/network.ts';
import { statusTopic } from '../../protocols/status/constants.ts';
import { decodeStatus } from '../../protocols/status/messages.ts';
import { createLibp2pNetwork } from '../../protocols/transports/libp2p/network.ts';
import { keysDiffer } from '../../runner/keys/key-watch.ts';
import { manifestDigest, manifestDigests } from '../../src/config/run-identity.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { isFailure } from '../../src/support/errors.ts';
import { tryOrNull } from '../../src/support/try-or-null.ts';
import { type Clock, sleep } from '../../src/system/clock.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import { bad, type Finding, good, unknown } from './finding.ts';
import { pathFindings } from './paths.ts';

/** Every peer publishes a status message at least this often. */
const STATUS_WITHIN_MS = 12_000;
const DIAL_WITHIN_MS = 10_000;
/** The time allowed for connecting to the peers that a relay lists. */
const RENDEZVOUS_WITHIN_MS = 3_000;
/** The largest acceptable clock offset. Above it, `murmur report` has to adjust timestamps. */
const CLOSE_MS = 1_000;

export interface PeersInit {
  /** If null, the manifests and the clock are not checked. */
  readonly manifest: Manifest | null;
  readonly addresses: readonly string[];
  readonly relays: readonly string[];
  readonly key: Uint8Array;
}

/**
 * Checks that each peer and relay is reachable, that the peers run the same manifest and have synchronized clocks, and
 * how they are connected to each other.
 */
export async function peerFindings(clock: Clock, { manifest, addresses, relays, key }: PeersInit): Promise<Finding[]> {
  const network = await createLibp2pNetwork({ listen: [], sharedKey: key, relays });
  const hello = manifest && new Hello({ network, clock }, manifestDigests(manifest));
  const clockLead = manifest && watchClockLead(network, clock, manifest);
  hello?.start();
  await network.start();
  const dial = (address: string) =>
    network.dial(address, AbortSignal.timeout(DIAL_WITHIN_MS)).catch(async (error: unknown) => {
      const comparison = await network.compareKeys(address, AbortSignal.timeout(DIAL_WITHIN_MS));
      throw comparison === 'different' ? keysDiffer(address) : error;
    });
  const met: PeerName[] = [];
  const greet = async (peer: PeerName) => {
    await (hello === null ? fetchGreeting({ network, clock }, peer) : hello.greet(peer));
    met.push(peer);
    return hello === null ? 'reachable' : 'reachable, and runs the same manifest';
  };
  const findings: Finding[] = [];
  for (const address of addresses)
    findings.push(await findingOf(`peer ${address}`, async () => greet(await dial(address))));
  for (const address of relays)
    findings.push(await findingOf(`relay ${address}`, () => dial(address).then(() => 'reachable')));
  if (met.length === 0 && findings.slice(addresses.length).some(({ state }) => state === 'good')) {
    await sleep(clock, RENDEZVOUS_WITHIN_MS);
    const [peer] = network.connected;
    const check = 'peers at the relay';
    findings.push(
      peer === undefined ? unknown(check, 'none has arrived yet') : await findingOf(check, () => greet(peer)),
    );
  }
  if (met[0] !== undefined) {
    if (clockLead !== null) findings.push(clockFinding(await clockLead()));
    findings.push(...(await pathFindings({ network, clock }, met[0])));
  }
  await network.stop();
  return findings;
}

async function findingOf(check: string, test: () => Promise<string>): Promise<Finding> {
  try {
    return good(check, await test());
  } catch (error) {
    if (!isFailure(error)) throw error;
    const { failure } = error;
    return bad(
      check,
      'problem' in failure ? failure.problem : error.message,
      'hint' in failure ? failure.hint : 'try again',
    );
  }
}

/** Subscribes to status messages. Returns a function that waits for the first one, and returns its age on arrival. */
function watchClockLead(network: Network, clock: Clock, manifest: Manifest): () => Promise<number | undefined> {
  const heard = new AbortController();
  let leadMs: number | undefined;
  network.subscribe(statusTopic(manifestDigest(manifest)), (from, bytes) => {
    const status = tryOrNull(() => decodeStatus(bytes, from));
    if (status === null) return;
    leadMs ??= clock.nowMs() - status.sentAtMs;
    heard.abort();
  });
  return async () => {
    await sleep(clock, STATUS_WITHIN_MS, heard.signal);
    return leadMs;
  };
}

function clockFinding(leadMs: number | undefined): Finding {
  const check = 'clock beside a peer';
  if (leadMs === undefined) return unknown(check, 'no status message was received from the peers');
  const found = `${Math.abs(leadMs / 1000).toFixed(1)} s ${leadMs < 0 ? 'behind' : 'ahead'}, including network latency`;
  return Math.abs(leadMs) <= CLOSE_MS ? good(check, found) : bad(check, found, 'turn on NTP on both machines');
}
