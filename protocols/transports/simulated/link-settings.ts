import type { PeerName } from '../../../src/sum/origin.ts';

/** The bandwidth of a peer's access link. Unlimited by default. */
export interface BandwidthSettings {
  /** Upload bandwidth, shared by all of the peer's connections. */
  readonly bytesPerSecond?: number;
  /** Download bandwidth, shared by all of the peer's connections. */
  readonly downBytesPerSecond?: number;
}

/** The properties of the one-way path from one peer to another. */
export interface PathSettings {
  readonly latencyMs: number;
  /** Maximum random delay added to each message, uniformly distributed. */
  readonly jitterMs?: number;
  /** Maximum extra delay during which other channels can overtake a message. By default, there is no reordering. */
  readonly overtakingMs?: number;
  /** Mean connection lifetime (exponentially distributed), read from the dialer's path. Unlimited by default. */
  readonly connectionMs?: number;
  /** Probability that a message arrives with one corrupted byte. */
  readonly corruption?: number;
}

/** Settings that apply to all peers and paths alike. */
export interface LinkSettings extends BandwidthSettings, PathSettings {}

/**
 * Per-peer and per-path settings. These functions run for every message, so they may vary over time but must be fast.
 */
export interface Links {
  readonly bandwidthOf: (peer: PeerName) => BandwidthSettings;
  readonly pathOf: (from: PeerName, to: PeerName) => PathSettings;
}

export function linksOf(settings: LinkSettings | Links): Links {
  return 'pathOf' in settings ? settings : { bandwidthOf: () => settings, pathOf: () => settings };
}
