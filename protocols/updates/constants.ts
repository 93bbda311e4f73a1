import type { TensorLayout } from '../../src/sum/tensor-layout.ts';

/** Version of the frame format, stored as the frame's first field. */
export const FRAME_VERSION = 1;

/** Cap on a frame's `residualMs` (12 days). It fits in 32 bits with headroom for additions. */
export const MAX_RESIDUAL_MS = 2 ** 30;

/** Length of an Ed25519 signature, the only kind that a frame accepts. */
export const SIGNATURE_BYTES = 64;

/** Upper bound on a frame's size without magnitudes and payload. The worst case, with a signature, is 129 bytes. */
export const MAX_HEADER_BYTES = 256;

/** Maximum size of one magnitude in msgpack. Magnitudes are below 2^32. */
export const MAX_MAGNITUDE_BYTES = 5;

/** The dead-zone codec has the most magnitudes. Its second one takes less room than a dense frame's payload. */
export const MAGNITUDES_PER_TENSOR = 2;

/** Bytes per parameter for the largest codec, dense fp32. */
export const MAX_ENTRY_BYTES = 4;

/** Maximum number of parameters that one frame may cover uncompressed. Larger models are sent in several partitions. */
const MAX_FRAME_PARAMETERS = 2 ** 25;

/** Returns the maximum frame size for a model: that of a frame with every parameter uncompressed. */
export function maxFrameBytes(layout: TensorLayout): number {
  const parameters = Math.min(layout.size, MAX_FRAME_PARAMETERS);
  return MAX_HEADER_BYTES + MAX_MAGNITUDE_BYTES * layout.tensors.length + MAX_ENTRY_BYTES * parameters;
}

/** The update feed protocol (see README.md). A receiver opens one stream per scope. */
export const UPDATES_PROTOCOL = '/murmuration/updates/5';

/**
 * How long to wait for a source to acknowledge the close of a feed before aborting the channel. The acknowledgment
 * queues behind at most one window of data, which takes a second or two on a slow link.
 */
export const CLOSE_TIMEOUT_MS = 5_000;

/** Maximum number of peers listed in a scope. A direct feed lists one; a gossip feed may exclude up to `MAX_PEERS`. */
export const MAX_SCOPE_PEERS = 4096;

/** Maximum number of origins in a subscription's version vector: the widest scope, allowing for some restarts. */
export const MAX_FEED_ORIGINS = 8192;

/** Maximum number of origin indices on one stream: those in the version vector, plus as many new origins. */
export const MAX_ORIGIN_NUMBERS = 2 * MAX_FEED_ORIGINS;

/** Length of an origin's alias. With 8,192 origins on each side, a collision occurs once in 2^38 subscriptions. */
export const ALIAS_BYTES = 8;

/** Maximum number of origin names that a source requests per subscription: four for each of `MAX_MENTIONED` peers. */
export const MAX_NAMES_REQUESTED = 256;

/** Maximum number of origin names in one source message. At up to 148 bytes each, they fit in `MAX_BATCH_BYTES`. */
export const MAX_NAMES_ANNOUNCED = 256;

/** Maximum size of the LEB128 difference between two counts, which never exceed `MAX_COUNT`. */
export const MAX_DIFFERENCE_BYTES = 7;

/**
 * Maximum number of origins (incarnations) per peer. A peer uses one for each process that publishes, and another
 * whenever it discards updates it has published. The limit is a quarter of the origins that fit in a status message. A
 * peer that needs more must rejoin under a new name.
 */
export const MAX_INCARNATIONS = 64;

/**
 * Maximum number of concurrent subscriptions per receiver, equal to the stream limit of a connection. It allows one
 * direct feed per failed peer in a swarm several times larger than the direct topology is meant for.
 */
export const MAX_SUBSCRIPTIONS_PER_PEER = 64;

/**
 * A source stops waiting for a subscriber that acknowledges none of its outstanding updates for this long. This matches
 * the failure detection timeout.
 */
export const SUBSCRIBER_STALL_TIMEOUT_MS = 30_000;

/** Maximum flow-control window that a receiver may request. A larger one would only fill the source's memory. */
export const MAX_WINDOW_BYTES = 2 ** 30;

/** Maximum size of a subscription request: the largest scope (130 bytes per name) and vector (15 per entry). */
export const MAX_SUBSCRIPTION_BYTES = 2 ** 20;

/** Upper bound on the overhead per frame in a message: message type, origin index and byte string header. */
export const MAX_UPDATE_ENVELOPE_BYTES = 32;

/**
 * Queued updates are batched into messages of up to this size, since a small frame is only a few hundred bytes. All
 * other source messages are much shorter.
 */
export const MAX_BATCH_BYTES = 2 ** 16;

/** Maximum number of updates per message. A useful update takes at least 64 bytes. */
export const MAX_BATCH_UPDATES = MAX_BATCH_BYTES / 64;

/**
 * Interval at which a relaying source sends batches. It replaces dozens of messages with one, and adds about a
 * twentieth of a round per hop.
 */
export const BATCH_INTERVAL_MS = 20;
/**
 * With more origins in the log than the second number, the interval is the first for each further one. That limits each
 * peer's incoming messages. In a smaller swarm, the added delay would cost more learning than it saves time.
 */
export const BATCH_INTERVAL_MS_PER_ORIGIN = 2;
export const BATCH_FREE_ORIGINS = 24;
/** Cap on the batch interval: a fifth of the timeout after which a receiver replaces an idle source. */
export const MAX_BATCH_INTERVAL_MS = 1_000;

/**
 * Updates from one origin are merged if more than this many are queued for a receiver. This is the default limit on how
 * far a peer may run ahead of its subscribers.
 */
export const MERGE_ABOVE = 32;

/** Maximum number of updates per merged frame: enough for most of the savings, yet decoded in milliseconds. */
export const MAX_MERGED = 64;

/** Larger backlogs are not merged, because decoding them would block the thread and take several times their size. */
export const MAX_MERGED_BYTES = 2 ** 18;

/** Returns the maximum size of a source message. A frame larger than `MAX_BATCH_BYTES` is sent on its own. */
export function maxSourceMessageBytes(layout: TensorLayout): number {
  return Math.max(MAX_BATCH_BYTES, maxFrameBytes(layout) + MAX_UPDATE_ENVELOPE_BYTES);
}
