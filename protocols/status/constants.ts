import { MAX_PEERS } from '../../src/config/swarm-config.ts';
import type { Rate } from '../../src/support/rate-limit.ts';

/** Returns a run's gossip topic. The manifest digest separates runs that share a network. */
export const statusTopic = (manifestDigest: string): string => `/murmuration/status/1/${manifestDigest.slice(0, 16)}`;
/** Minimum interval between periodic status messages, short enough for a live dashboard. */
export const STATUS_MIN_INTERVAL_MS = 1_000;
/** Maximum interval in a small swarm: one third of the failure detection timeout. */
export const STATUS_MAX_INTERVAL_MS = 10_000;
/**
 * In a large swarm, the maximum interval grows by this much per peer, so that each of up to 75 peers forwards two or
 * three status messages per second. At six per second, 64 peers on two cores spent more time on status messages and
 * their signatures than on gradients.
 */
export const STATUS_INTERVAL_MS_PER_PEER = 400;
/** Cap on the interval for any swarm size, so that a crashed peer is detected within two minutes. */
export const STATUS_INTERVAL_CAP_MS = 30_000;

/** Returns the maximum interval between periodic status messages in a swarm of the given size. */
export function statusMaxIntervalMs(peers: number): number {
  return Math.min(STATUS_INTERVAL_CAP_MS, Math.max(STATUS_MAX_INTERVAL_MS, STATUS_INTERVAL_MS_PER_PEER * peers));
}

/** Fraction of a peer's outgoing traffic that status messages may use. */
export const STATUS_EGRESS_SHARE = 0.01;
/** Per-message overhead of gossipsub, Noise and yamux (signature, key, topic, IDs), measured with four peers. */
export const STATUS_OVERHEAD_BYTES = 320;
/** Announcements within this window are coalesced into one status message. */
export const STATUS_COALESCE_MS = 20;
/** In a large swarm, the coalescing window is this much per peer, so no peer receives over 500 messages a second. */
export const STATUS_COALESCE_MS_PER_PEER = 2;
/**
 * Rate limit on status messages from one peer; the excess is dropped without being decoded. Peers send at most one per
 * `STATUS_COALESCE_MS`, and the burst allows for a link that stalls for five seconds.
 */
export const STATUS_RATE: Rate = { perSecond: 1000 / STATUS_COALESCE_MS, burst: 5000 / STATUS_COALESCE_MS };
/**
 * Shared rate limit for all peers that have not completed the handshake, since anyone can invent peer names. It allows
 * for a swarm of the maximum size whose peers all start at once.
 */
export const UNKNOWN_PEERS_STATUS_RATE: Rate = {
  perSecond: (1000 * MAX_PEERS) / STATUS_MAX_INTERVAL_MS,
  burst: MAX_PEERS,
};
/** Maximum size of a status message, enough for a version vector of 256 origins. */
export const STATUS_MAX_BYTES = 32_768;
/** Maximum number of origins in a status message: 16 directly connected peers with 16 origins each. */
export const STATUS_MAX_ORIGINS = 256;
/** Maximum number of peers that one status message can accuse: over half of any swarm with the direct topology. */
export const STATUS_MAX_ACCUSED = 64;
/** Maximum number of addresses that a peer announces. A machine rarely has more reachable ones. */
export const STATUS_MAX_ADDRESSES = 8;
/** Length of the sketch by which own loops compare their first batches. */
export const SKETCH_VALUES = 16;
/** A status message names at most this many absent shards. One is enough to mark the result as incomplete. */
export const STATUS_MAX_ABSENT_SHARDS = 16;
