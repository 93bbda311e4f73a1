/**
 * Categories of outgoing traffic:
 * - `updates`: update frames with their envelopes, control variates, all-reduce chunks, and the models that baselines exchange
 * - `credit`: subscription requests and acknowledgments
 * - `replica`: snapshot transfers
 * - `status`: gossip, including signatures and status messages forwarded for other peers
 * - `hello`: the handshake protocol
 * - `upkeep`: libp2p's own protocols (identify, ping)
 * - `transport`: all remaining socket traffic (Noise, yamux, protocol negotiation)
 */
export const trafficKinds = ['updates', 'credit', 'replica', 'status', 'hello', 'upkeep', 'transport'] as const;
export type TrafficKind = (typeof trafficKinds)[number];
export type BytesByKind = Readonly<Record<TrafficKind, number>>;

/** Counts the bytes that a peer writes to its channels, including length prefixes. */
export class TrafficMeter {
  /** The bytes that have arrived on update feeds. */
  updateBytesReceived = 0;
  readonly #sent = { updates: 0, credit: 0, replica: 0, status: 0, hello: 0, upkeep: 0, transport: 0 };

  sent(kind: TrafficKind, bytes: number): void {
    this.#sent[kind] += bytes;
  }

  /** Returns the totals so far. Any part of `bytesSent` that no channel accounts for is reported as `transport`. */
  sentByKind(bytesSent: number): BytesByKind {
    let attributed = 0;
    for (const kind of trafficKinds) attributed += this.#sent[kind];
    // The difference can be negative, because bytes in a stream's buffer have not reached the socket yet.
    return { ...this.#sent, transport: Math.max(0, bytesSent - attributed) };
  }
}

/**
 * Returns the traffic category for a protocol ID. Murmuration's IDs have the form `/murmuration/<name>/<version>`.
 *
 * @param asking true if this peer opened the channel, false if the remote peer did
 */
export function trafficKindOf(protocol: string, isInitiator: boolean): TrafficKind {
  const [, owner, name] = protocol.split('/');
  // Gossip carries only status messages.
  if (owner === 'meshsub') return 'status';
  if (owner !== 'murmuration') return 'upkeep';
  if (name === 'updates') return isInitiator ? 'credit' : 'updates';
  if (name === 'reduce' || name === 'models' || name === 'variates') return 'updates';
  if (name === 'tensors') return 'replica';
  return name === 'hello' || name === 'replica' ? name : 'upkeep';
}
