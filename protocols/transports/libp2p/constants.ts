/** Maximum number of open streams per protocol and connection. Each stream can buffer up to two windows. */
export const MAX_STREAMS = 64;

/** Maximum number of inbound streams per connection: the full quota of four protocols. */
export const MAX_INBOUND_STREAMS = 4 * MAX_STREAMS;

/**
 * Maximum number of streams that a dialer may open before the listener has finished setting up the connection.
 * Exceeding it closes the connection. It covers one protocol's full quota plus libp2p's own streams.
 */
export const MAX_EARLY_STREAMS = MAX_STREAMS + 16;

/**
 * The yamux receive window: the most that a remote peer can send to a channel that is not being read. It also caps a
 * channel's throughput at one window per round trip, which is 80 Mbit/s at 100 ms.
 */
export const MAX_WINDOW_BYTES = 2 ** 20;

/**
 * Allowance for the author, signature and topic of a gossip message, on top of its data. A peer that sends a larger
 * packet has its gossip stream closed.
 */
export const GOSSIP_ENVELOPE_BYTES = 4096;

/**
 * Maximum number of items of each kind decoded from one gossip packet (the gossipsub default is 5,000). A run has one
 * topic, and its packets hold one message and a few control entries.
 */
export const MAX_GOSSIP_PARTS = 64;

/** Maximum number of open connections, above which the oldest are closed. The direct topology needs one per peer. */
export const MAX_CONNECTIONS = 4096;

/** Rate limit on new connections from one host. A whole swarm may start on one machine or behind one NAT. */
export const MAX_CONNECTIONS_PER_HOST_SECOND = 256;

/** Interval between liveness probes on each connection. */
export const PROBE_INTERVAL_MS = 30_000;
/** Probe timeout. It is long because training can starve a peer of CPU; closed sockets are detected at once. */
export const PROBE_TIMEOUT_MS = 60_000;

/**
 * Timeout for the TCP connect, which the remote kernel completes even if the peer is busy. It allows for two lost SYN
 * packets, which are retransmitted after one and three seconds.
 */
export const CONNECT_TIMEOUT_MS = 5_000;
/** Timeout for opening a WebSocket, which adds a proxy's tunnel, a TLS handshake and an HTTP request. */
export const WEBSOCKET_TIMEOUT_MS = 10_000;
/** Maximum size of a WebSocket message, which is buffered whole even before the key is checked. It fits two chunks. */
export const MAX_WEBSOCKET_MESSAGE_BYTES = 2 ** 18;

/**
 * Timeout for a whole dial including the encryption handshake (about five round trips). It is long because a swarm that
 * starts on one machine runs thousands of handshakes at once, and each timeout wastes work. With 64 peers on a fifth of
 * a core, each response took 5 to 8 s, and no connection completed within 20 s.
 */
export const DIAL_TIMEOUT_MS = 60_000;

/** Delay before dialing the next address if the current one has no TCP connection yet (Happy Eyeballs, RFC 8305). */
export const CONNECT_HEAD_START_MS = 250;
/** Additional delay if TCP has connected: the address is then probably correct, and the peer is merely busy. */
export const HANDSHAKE_HEAD_START_MS = 5_000;

/** Timeout for opening a channel, which takes two round trips. */
export const OPEN_TIMEOUT_MS = 60_000;

/**
 * Target number of neighbors to which a peer forwards gossip. Authors send to all their neighbors (flood publishing),
 * so forwarding only has to reach more distant peers, and a low degree reduces duplicates.
 */
export const GOSSIP_DEGREE = 3;

/**
 * Above this many mesh neighbors, a peer prunes the excess and refers each to `EXCHANGED_PEERS` other peers. A swarm
 * starts as a star around the bootstrap peer, so a pruned peer would otherwise be isolated.
 */
export const MAX_GOSSIP_DEGREE = 8;
export const EXCHANGED_PEERS = 4;

/**
 * Maximum size of one write. With the 12-byte yamux header, a chunk exactly fills two Noise messages of 65,519 bytes,
 * and two chunks fit in a stream's initial 256 KiB window. One more byte would cost a third encryption and system call.
 * Half the size would cost a window update per message, and a fifth of the throughput for 64 kB frames.
 */
export const CHUNK_BYTES = 131_026;

/** Interval between heartbeats on a connection to another host. */
export const HEARTBEAT_MS = 1_000;
/**
 * A connection to another host is aborted if nothing arrives for this long. The timeout grows with the number of
 * connections, because many handshakes can keep a peer busy, and needless reconnects would add to them.
 */
export const PATH_TIMEOUT_MS = 4_500;
export const PATH_TIMEOUT_MS_PER_CONNECTION = 100;
