import type { Socket } from 'node:dgram';
import {
  type CircuitRelayServerComponents,
  type CircuitRelayService,
  circuitRelayServer,
} from '@libp2p/circuit-relay-v2';
import type { Libp2p, PeerId, Stream } from '@libp2p/interface';
import type { Warn } from '../../../../src/support/warnings.ts';
import { systemClock } from '../../../../src/system/system-clock.ts';
import { hostAndPortOf, isTcp, parseListenAddress } from '../addresses.ts';
import { pace } from '../budget/paced-stream.ts';
import type { UploadShaper } from '../budget/upload-shaper.ts';
import { transportOf } from '../paths.ts';
import { CircuitThrottle } from './circuit-throttle.ts';
import { MAX_CIRCUITS_PER_PEER, MAX_RESERVATIONS, RESERVATION_TTL_MS } from './constants.ts';
import { RENDEZVOUS_PROTOCOL, sendPeerList } from './rendezvous.ts';
import { serveStun } from './stun-server.ts';

/** The methods of libp2p's relay that see the two streams of a circuit. */
interface CircuitInternals {
  handleConnect(request: { stream: { unwrap(): Stream } }, options: unknown): Promise<void>;
  stopHop(request: unknown, options: unknown): Promise<Stream | undefined>;
}

/** Returns libp2p's circuit relay. Its limits per circuit would cut off training, so the total rate is limited instead. */
export function throttledRelay(
  components: CircuitRelayServerComponents,
  bytesPerSecond: number,
  shaper: UploadShaper | null,
): CircuitRelayService {
  const service = circuitRelayServer({
    maxInboundHopStreams: MAX_CIRCUITS_PER_PEER,
    maxOutboundStopStreams: MAX_CIRCUITS_PER_PEER,
    reservations: { applyDefaultLimit: false, maxReservations: MAX_RESERVATIONS, reservationTtl: RESERVATION_TTL_MS },
  })(components);
  const throttle = new CircuitThrottle(systemClock, bytesPerSecond);
  const internals = service as unknown as CircuitInternals;
  const { handleConnect } = internals;
  internals.handleConnect = async (request, options) => {
    let destination: Stream | undefined;
    const stopHop: CircuitInternals['stopHop'] = async (...args) => {
      destination = await internals.stopHop(...args);
      return destination;
    };
    await handleConnect.call(Object.assign(Object.create(internals), { stopHop }), request, options);
    if (destination === undefined) return;
    const source = request.stream.unwrap();
    throttle.limit(source, destination);
    throttle.limit(destination, source);
    if (shaper !== null) for (const stream of [source, destination]) pace(stream, shaper, 'circuits');
  };
  return service;
}

export interface RelayServerInit {
  readonly listen: readonly string[];
  /** Returns the TCP ports that the node listens on. */
  readonly boundPorts: () => readonly number[];
  readonly onWarning: Warn;
}

/**
 * Serves what peers need from a relay besides circuits: the list of its other peers, and STUN on the UDP port with the
 * number of its TCP port. The UDP port is bound only once a peer has made a reservation.
 */
export class RelayServer {
  readonly #node: Libp2p;
  readonly #relay: CircuitRelayService;
  readonly #init: RelayServerInit;
  #stunSockets: Socket[] | null = null;

  constructor(node: Libp2p, relay: CircuitRelayService, init: RelayServerInit) {
    this.#node = node;
    this.#relay = relay;
    this.#init = init;
    node.addEventListener('peer:disconnect', ({ detail }) => relay.reservations.delete(detail));
  }

  /** Call before the node starts. */
  async start(): Promise<void> {
    await this.#node.handle(RENDEZVOUS_PROTOCOL, (stream, { remotePeer }) => {
      if (this.#relay.reservations.has(remotePeer)) this.#stunSockets ??= this.#bindStun();
      return sendPeerList(stream, remotePeer.toString(), this.#peersFor(remotePeer));
    });
  }

  stop(): void {
    for (const socket of this.#stunSockets ?? []) socket.close();
    this.#stunSockets = [];
  }

  /** Lists the peers that reserved just before this one, so that a large swarm does not gather around the first few. */
  #peersFor(requester: PeerId): string[] {
    const names = [...this.#relay.reservations.keys()].map(String).reverse();
    const own = names.indexOf(requester.toString());
    return [...names.slice(own + 1), ...names.slice(0, Math.max(0, own))];
  }

  #bindStun(): Socket[] {
    const { listen, boundPorts, onWarning } = this.#init;
    const hosts = new Set(
      listen
        .map(parseListenAddress)
        .filter(isTcp)
        .map((address) => hostAndPortOf(address).host),
    );
    const ports = [...new Set(boundPorts())];
    const serve = (host: string, port: number) =>
      serveStun({ host, port }, (ip) => this.#isConnectedTo(ip)).on('error', ({ message }) => {
        const effect = 'peers behind NATs may stay relayed; free the port, or listen on another one';
        onWarning('STUN_UNAVAILABLE', `cannot answer STUN requests on UDP port ${port} (${message}), so ${effect}`);
      });
    return [...hosts].flatMap((host) => ports.map((port) => serve(host, port)));
  }

  /** STUN has no key, so only hosts that hold a keyed connection are answered. */
  #isConnectedTo(host: string): boolean {
    return this.#node
      .getConnections()
      .some((connection) => transportOf(connection) === 'tcp' && hostAndPortOf(connection.remoteAddr).host === host);
  }
}
