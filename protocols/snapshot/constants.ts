/** The snapshot transfer protocol (see README.md). The receiver opens one stream per attempt. */
export const SNAPSHOT_PROTOCOL = '/murmuration/replica/1';

/**
 * Maximum number of origins in a snapshot: 4,096 peers with 16 origins each, which is also the longest list that a
 * message allows.
 */
export const MAX_SNAPSHOT_ORIGINS = 65_535;

/** Maximum number of per-peer sample counts in a header: `MAX_PEERS` live peers and as many that have left. */
export const MAX_SAMPLES_PEERS = 8192;

/**
 * Maximum size of a transfer header or snapshot header, rounded up from 157 bytes per origin and sequence number, 10
 * per fingerprint, and 140 per peer and sample count.
 */
export const MAX_HEAD_BYTES = 2 ** 24;

/** Maximum number of msgpack values and lists in either header: five per origin, three per peer, and a few more. */
export const MAX_HEAD_TOKENS = 5 * MAX_SNAPSHOT_ORIGINS + 16;

/** Maximum size of a receiver's message, which holds only a type and a hash or an offset. */
export const MAX_REQUEST_BYTES = 64;

/**
 * Size of the pieces in which a snapshot is sent. It is large enough to make the overhead negligible, and small enough
 * to delay updates on the same connection by only milliseconds.
 */
export const PIECE_BYTES = 2 ** 16;

/** Maximum number of concurrent transfers per source. Each one takes upload bandwidth away from updates. */
export const MAX_TRANSFERS = 4;

/**
 * Requests within this time reuse the latest snapshot. Peers often join together, and they get any newer updates from
 * the update log.
 */
export const SHARE_SNAPSHOT_MS = 2_000;

/** How long a snapshot is kept after its last use, so that a receiver can resume. Covers all retries and a stall. */
export const KEEP_SNAPSHOT_MS = 60_000;

/** Number of snapshots cached at a source: the newest, and the previous one for receivers that need to resume. */
export const KEPT_SNAPSHOTS = 2;

/** Timeout for one step of a transfer (at most one 64 KiB piece). It restarts if part of the step has moved. */
export const STALL_TIMEOUT_MS = 30_000;

/** Maximum number of attempts per transfer, including retries after a broken stream or a busy source. */
export const MAX_TRIES = 6;

/** Delay before the first retry. Each further retry waits this much longer, for a total of 15 s. */
export const RETRY_DELAY_MS = 1_000;

/**
 * Returns an upper bound on the snapshot size for a model. Brotli adds four bytes per 16 KiB of incompressible input;
 * the 0.1% margin is four times that.
 */
export function maxSnapshotBytes(parameters: number): number {
  return MAX_HEAD_BYTES + Math.ceil(4.004 * parameters) + 64;
}
