/** The identify agent of `murmur relay`, by which peers tell it from a member of their run. */
export const DEDICATED_RELAY_AGENT = 'murmuration-relay';

/** Maximum number of peers that hold a reservation at one relay. Their sockets stay well below the usual 1,024 open files. */
export const MAX_RESERVATIONS = 256;
/**
 * Maximum number of relayed connections that one peer may open through a relay, and accept through it. It is four times
 * the largest full mesh, which leaves room for redials.
 */
export const MAX_CIRCUITS_PER_PEER = 64;
/** The default limit on the bytes per second that a relay forwards for all peers together: 100 Mbit/s, the link of a small host. */
export const RELAY_BYTES_PER_SECOND = 12_500_000;
/** A relay stops reading from a sender while it holds this many bytes for the receiver. A slow receiver thus costs little memory. */
export const MAX_QUEUED_BYTES = 2 ** 18;
/** A reservation ends with its connection, so this is the longest delay that a timer allows. */
export const RESERVATION_TTL_MS = 2 ** 31 - 1;

/** Maximum number of relays that the user may name. Each takes one of the addresses in a status message. */
export const MAX_NAMED_RELAYS = 4;
/** A peer behind a NAT also uses reachable members as relays, until it has this many, so that it can lose two. */
export const ENOUGH_RELAYS = 3;
/** Timeout for connecting to a relay. A dial with the wrong key stalls instead of failing. */
export const RELAY_DIAL_TIMEOUT_MS = 15_000;
/** Short, so that a peer is back within seconds of the relay's return. */
export const RELAY_REDIAL_MS = 500;

/** Interval at which a peer asks each relay for its other peers. It also asks at once after losing a connection. */
export const RENDEZVOUS_MS = 3_000;
/** A relay lists this many peers, and a peer dials them until it has this many. Gossip finds the rest. */
export const MAX_LISTED_PEERS = 16;

/** Timeout for one attempt at a direct connection, which takes several round trips through the relay. */
export const UPGRADE_TIMEOUT_MS = 15_000;
/** Exponential backoff between those attempts. Some pairs of routers never allow a direct connection. */
export const FIRST_UPGRADE_RETRY_MS = 1_000;
export const MAX_UPGRADE_RETRY_MS = 300_000;
