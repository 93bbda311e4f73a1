import type { BandwidthSettings, Links, PathSettings } from '../../protocols/transports/simulated/link-settings.ts';
import type { Simulation } from '../../src/config/simulation.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { BYTES_PER_MBIT } from '../../src/support/units.ts';
import { peerIndex } from './virtual-peer.ts';

const UNLIMITED: BandwidthSettings = {};

/** Builds the simulator's links from a scenario's settings. Lists and tables are assigned to peers round-robin. */
export function virtualLinks(links: Simulation['links']): Links {
  const uplinks = listOf(links.uplinkMbits);
  const downlinks = listOf(links.downlinkMbits);
  const table = typeof links.latencyMs === 'number' ? [[links.latencyMs]] : links.latencyMs;
  const { jitterMs, overtakingMs, connectionSeconds, corruption } = links;
  const common = {
    jitterMs,
    overtakingMs,
    corruption,
    ...(connectionSeconds === null ? {} : { connectionMs: 1000 * connectionSeconds }),
  };
  const paths: PathSettings[][] = table.map((row) => row.map((latencyMs) => ({ ...common, latencyMs })));
  const lines = new Map<PeerName, BandwidthSettings>();
  const lineOf = (peer: PeerName) =>
    lines.getOrInsertComputed(peer, () => {
      const index = peerIndex(peer);
      return { ...rate('bytesPerSecond', uplinks, index), ...rate('downBytesPerSecond', downlinks, index) };
    });
  const pathOf = (from: PeerName, to: PeerName) => roundRobin(roundRobin(paths, peerIndex(from)), peerIndex(to));
  // Fast path for uniform links, because these functions are called for every message.
  const [path] = paths.flat();
  return {
    bandwidthOf: uplinks === null && downlinks === null ? () => UNLIMITED : lineOf,
    pathOf: paths.flat().length === 1 ? () => path! : pathOf,
  };
}

function listOf(value: number | readonly number[] | null): readonly number[] | null {
  return typeof value === 'number' ? [value] : value;
}

function roundRobin<T>(list: readonly T[], index: number): T {
  return list[index % list.length]!;
}

function rate(name: keyof BandwidthSettings, mbits: readonly number[] | null, index: number): BandwidthSettings {
  return mbits === null ? {} : { [name]: BYTES_PER_MBIT * roundRobin(mbits, index) };
}
