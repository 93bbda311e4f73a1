import { type CircuitRelayTransportComponents, circuitRelayTransport } from '@libp2p/circuit-relay-v2';
import type { PeerId, Transport } from '@libp2p/interface';
import { isCircuit } from '../addresses.ts';
import { ENOUGH_RELAYS, MAX_CIRCUITS_PER_PEER, MAX_NAMED_RELAYS } from './constants.ts';

/** libp2p's circuit transport, with the store that its public type omits. */
export interface CircuitTransport extends Transport {
  readonly reservationStore: {
    /** Makes a reservation at a connected relay, unless it has one already. */
    addRelay(relay: PeerId, type: 'configured'): Promise<unknown>;
  };
}

/**
 * Returns the transport that dials and accepts relayed connections. `RelayClient` alone chooses and redials relays, so
 * the library's relay discovery, keep-alive tags and listeners are turned off.
 */
export function circuitTransport(components: CircuitRelayTransportComponents): CircuitTransport {
  const ignore = async () => {};
  const peerStore = Object.create(components.peerStore, { merge: { value: ignore }, all: { value: async () => [] } });
  const passive = Object.create(components, {
    peerStore: { value: peerStore },
    transportManager: { value: { listen: ignore } },
  });
  const transport = circuitRelayTransport({
    discoveryFilter: { has: () => true, add: () => {}, remove: () => {} },
    // The library drops reservations that have to wait in its queue.
    reservationConcurrency: MAX_NAMED_RELAYS + ENOUGH_RELAYS + 1,
    maxInboundStopStreams: MAX_CIRCUITS_PER_PEER,
  })(passive) as CircuitTransport;
  // The library's filter rejects a relay whose URL has a path.
  transport.dialFilter = (addresses) => addresses.filter(isCircuit);
  return transport;
}
