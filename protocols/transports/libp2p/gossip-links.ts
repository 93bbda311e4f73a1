import type { GossipSubComponents } from '@libp2p/gossipsub';
import type { Connection, PeerId, Stream } from '@libp2p/interface';
import type { PeerName } from '../../../src/sum/origin.ts';

type Registrar = GossipSubComponents['registrar'];
type Topology = Parameters<Registrar['register']>[1];
type StreamHandler = Parameters<Registrar['handle']>[1];

/** The outbound gossip stream to a neighbor. */
interface Link {
  readonly connection: Connection;
  readonly stream: Stream;
}

/**
 * Manages gossipsub's outbound streams, to work around two problems. gossipsub opens streams sequentially, so one
 * unresponsive neighbor blocks the rest. And if two peers have two connections and lose the one with the stream, it
 * does not reopen the stream. This class opens streams concurrently, on the newest connection, and fails over to any
 * remaining connection.
 */
export class GossipLinks {
  readonly #connectionsOf: (peer: PeerId) => readonly Connection[];
  readonly #links = new Map<PeerName, Link>();
  readonly #opening = new WeakSet<Connection>();
  /** Connections whose stream failed. They are not retried until the neighbor opens a stream on them. */
  readonly #failed = new WeakSet<Connection>();
  readonly #protocols = new Set<string>();
  /** The router's connect and disconnect callbacks, which are the same for all of its protocols. */
  #topology: Topology = {};
  /** Called when an outbound stream to a neighbor is ready. */
  onOpened: (peer: PeerName) => void = () => {};

  constructor({ connectionManager }: GossipSubComponents) {
    this.#connectionsOf = (peer) => connectionManager.getConnections(peer).filter(({ status }) => status === 'open');
  }

  /** Wraps the node's registrar. Pass the result to the gossipsub router. */
  wrapRegistrar(registrar: Registrar): Registrar {
    const handle: Registrar['handle'] = (protocol, handler, options) => {
      this.#protocols.add(protocol);
      return registrar.handle(protocol, this.#wrapInbound(handler), options);
    };
    const register: Registrar['register'] = (protocol, topology) => {
      this.#topology = topology;
      const onConnect = (peer: PeerId) => void this.#ensureStream(peer);
      // This event can arrive after the neighbor has already reconnected.
      const onDisconnect = (peer: PeerId) => {
        if (this.#connectionsOf(peer).length === 0) topology.onDisconnect?.(peer);
      };
      return registrar.register(protocol, { onConnect, onDisconnect });
    };
    return Object.assign(Object.create(registrar) as Registrar, { handle, register });
  }

  /** Sends bytes to a neighbor. Returns false if there is no writable stream to it. */
  send(peer: PeerName, bytes: Uint8Array): boolean {
    const stream = this.#links.get(peer)?.stream;
    if (stream?.writeStatus !== 'writable') return false;
    stream.send(bytes);
    return true;
  }

  #wrapInbound(handler: StreamHandler): StreamHandler {
    return (stream, connection) => {
      handler(ignoringErrors(stream), withStream(connection, null));
      this.#failed.delete(connection);
      void this.#ensureStream(connection.remotePeer);
    };
  }

  async #ensureStream(peer: PeerId): Promise<void> {
    const name = peer.toString();
    const connection = this.#connectionsOf(peer).findLast((each) => !this.#failed.has(each));
    if (connection === undefined || this.#opening.has(connection) || this.#hasStreamOn(name, connection)) return;
    this.#opening.add(connection);
    const stream = await connection.newStream([...this.#protocols]).catch(() => null);
    this.#opening.delete(connection);
    if (stream !== null) return this.#useStream(peer, { connection, stream });
    this.#failed.add(connection);
    return this.#ensureStream(peer);
  }

  #hasStreamOn(name: PeerName, connection: Connection): boolean {
    const link = this.#links.get(name);
    return link?.connection === connection && link.stream.writeStatus === 'writable';
  }

  #useStream(peer: PeerId, link: Link): void {
    const name = peer.toString();
    const { connection, stream } = link;
    const former = this.#links.get(name);
    this.#links.set(name, link);
    // The router ignores a new stream while the old one is still open.
    former?.stream.abort(new Error('replaced by a newer stream'));
    stream.addEventListener('close', () => {
      if (this.#links.get(name) !== link) return;
      this.#links.delete(name);
      this.#failed.add(connection);
      void this.#ensureStream(peer);
    });
    this.#topology.onConnect?.(peer, withStream(connection, stream));
    this.onOpened(name);
  }
}

/** Wraps a connection so that `newStream` returns the given stream, or fails if it is null or closed. */
function withStream(connection: Connection, stream: Stream | null): Connection {
  const newStream = async () => {
    if (stream?.status !== 'open') throw new Error('the gossip stream is not open');
    return stream;
  };
  return Object.assign(Object.create(connection) as Connection, { newStream });
}

/**
 * Wraps an inbound stream so that an error looks like a normal close. On an error, the router would drop the neighbor
 * even if another connection to it remains.
 */
function ignoringErrors(stream: Stream): Stream {
  const bytes = async function* () {
    try {
      yield* stream;
    } catch {
      // Gossip is best effort, and the neighbor will open a new stream.
    }
  };
  const reading = {
    close: () => stream.close(),
    abort: (error: Error) => stream.abort(error),
    [Symbol.asyncIterator]: bytes,
  };
  // The router uses only these methods of an inbound stream.
  return reading as unknown as Stream;
}
