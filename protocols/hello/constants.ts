import type { Rate } from '../../src/support/rate-limit.ts';

/** The handshake that runs first on every new connection, to check that both peers belong to the same run. */
export const HELLO_PROTOCOL = '/murmuration/hello/1';
/** The version of all wire formats and of the learning rule. Peers train together only if it is equal. */
export const PROTOCOLS_VERSION = 29;
/** The digests of all manifest sections take about 250 bytes. The limit leaves room for new sections. */
export const HELLO_MAX_BYTES = 1024;
/** A live peer answers within milliseconds, even while another of its threads loads a large data set. */
export const HELLO_TIMEOUT_MS = 10_000;
/**
 * Rate limit on handshake requests from one peer; excess requests are aborted. A well-behaved peer sends one per
 * connection, and retries after a second if the response is lost.
 */
export const HELLO_RATE: Rate = { perSecond: 1, burst: 8 };
/** Each section's SHA-256 is truncated to this many bytes. A difference is missed with probability 2^-64. */
export const HELLO_DIGEST_BYTES = 8;
