import { Hello } from '../../protocols/hello/hello.ts';
import { statusTopic } from '../../protocols/status/constants.ts';
import { decodeStatus } from '../../protocols/status/messages.ts';
import { createLibp2pNetwork } from '../../protocols/transports/libp2p/network.ts';
import type { Manifest } from '../../src/manifest.ts';
import { manifestDigest, manifestDigests } from '../../src/run-identity.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { type Clock, sleep } from '../../src/support/clock.ts';
import { isFailure } from '../../src/support/errors.ts';
import { bad, type Finding, good, unknown } from './finding.ts';

/** Every peer publishes a status message at least this often. */
const STATUS_WITHIN_MS = 12_000;
const DIAL_WITHIN_MS = 10_000;
/** The largest acceptable clock offset. Above it, `murmur report` has to adjust timestamps. */
const CLOSE_MS = 1_000;

export interface PeersInit {
  readonly manifest: Manifest;
  readonly addresses: readonly string[];
  readonly key: Uint8Array | null;
}

/** Checks that each peer is reachable, runs the same manifest, and has a synchronized clock. */
export async function peerFindings(clock: Clock, { manifest, addresses, key }: PeersInit): Promise<Finding[]> {
  const network = await createLibp2pNetwork({ listen: [], sharedKey: key });
  const hello = new Hello({ network, clock }, manifestDigests(manifest));
  const leads = new Map<PeerName, number>();
  const heard = new AbortController();
  network.subscribe(statusTopic(manifestDigest(manifest)), (from, bytes) => {
    try {
      leads.set(from, clock.nowMs() - decodeStatus(bytes, from).sentAtMs);
      heard.abort();
    } catch {
      // Ignore malformed status messages.
    }
  });
  await network.start();
  const findings: Finding[] = [];
  const met: PeerName[] = [];
  for (const address of addresses) {
    const check = `peer ${address}`;
    try {
      const peer = await network.dial(address, AbortSignal.timeout(DIAL_WITHIN_MS));
      await hello.greet(peer);
      met.push(peer);
      findings.push(good(check, 'reachable, and runs the same manifest'));
    } catch (error) {
      if (!isFailure(error)) throw error;
      const { failure } = error;
      findings.push(
        bad(
          check,
          'problem' in failure ? failure.problem : error.message,
          'hint' in failure ? failure.hint : 'try again',
        ),
      );
    }
  }
  if (met.length > 0) {
    await sleep(clock, STATUS_WITHIN_MS, heard.signal);
    findings.push(clockFinding([...leads.values()][0]));
  }
  await network.stop();
  return findings;
}

function clockFinding(leadMs: number | undefined): Finding {
  const check = 'clock beside a peer';
  if (leadMs === undefined) return unknown(check, 'no status message was received from the peers');
  const found = `${Math.abs(leadMs / 1000).toFixed(1)} s ${leadMs < 0 ? 'behind' : 'ahead'}, including network latency`;
  return Math.abs(leadMs) <= CLOSE_MS ? good(check, found) : bad(check, found, 'turn on NTP on both machines');
}
