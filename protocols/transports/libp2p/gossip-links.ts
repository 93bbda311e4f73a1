import type { GossipSubComponents } from '@libp2p/gossipsub';
import type { Connection, PeerId, Stream } from '@libp2p/interface';
import type { PeerName } from '../../../src/sum/origin.ts';

type Registrar = GossipSubComponents['registrar'];
type Topology = Parameters<Registrar['register']>[1];
type StreamHandler = Parameters<Registrar['handle']>[1];

/** Where what is said to a neighbor leaves. */
interface Link {
  readonly connection: Connection;
  readonly stream: Stream;
}

/**
 * Opens the streams on which gossipsub speaks to its neighbors. By itself it opens one after the other, so that one
 * neighbor who does not answer holds up all who come later; and none again where a pair has two connections and the one
 * with the stream is lost. Here each is opened by itself, on the newest connection, and anew on another as long as there is one.
 */
export class GossipLinks {
  readonly #connectionsOf: (peer: PeerId) => readonly Connection[];
  readonly #links = new Map<PeerName, Link>();
  readonly #opening = new WeakSet<Connection>();
  /** Where a stream came to nothing: no other is opened there until the neighbor opens one. */
  readonly #spent = new WeakSet<Connection>();
  readonly #protocols = new Set<string>();
  /** The router's ear for neighbors; it has the same one for all its protocols. */
  #topology: Topology = {};
  /** A neighbor can be spoken to from now on. */
  onOpened: (peer: PeerName) => void = () => {};

  constructor({ connectionManager }: GossipSubComponents) {
    this.#connectionsOf = (peer) => connectionManager.getConnections(peer).filter(({ status }) => status === 'open');
  }

  /** What the router has to have in the place of a node's registrar. */
  between(registrar: Registrar): Registrar {
    const handle: Registrar['handle'] = (protocol, handler, options) => {
      this.#protocols.add(protocol);
      return registrar.handle(protocol, this.#hearing(handler), options);
    };
    const register: Registrar['register'] = (protocol, topology) => {
      this.#topology = topology;
      const onConnect = (peer: PeerId) => void this.#reach(peer);
      // Told late, where the neighbor has come back meanwhile.
      const onDisconnect = (peer: PeerId) => {
        if (this.#connectionsOf(peer).length === 0) topology.onDisconnect?.(peer);
      };
      return registrar.register(protocol, { onConnect, onDisconnect });
    };
    return Object.assign(Object.create(registrar) as Registrar, { handle, register });
  }

  /** Sends bytes to a neighbor; false where no stream leads there. */
  send(peer: PeerName, bytes: Uint8Array): boolean {
    const stream = this.#links.get(peer)?.stream;
    if (stream?.writeStatus !== 'writable') return false;
    stream.send(bytes);
    return true;
  }

  #hearing(handler: StreamHandler): StreamHandler {
    return (stream, connection) => {
      handler(quietly(stream), withStream(connection, null));
      this.#spent.delete(connection);
      void this.#reach(connection.remotePeer);
    };
  }

  async #reach(peer: PeerId): Promise<void> {
    const name = peer.toString();
    const connection = this.#connectionsOf(peer).findLast((each) => !this.#spent.has(each));
    if (connection === undefined || this.#opening.has(connection) || this.#leadsBy(name, connection)) return;
    this.#opening.add(connection);
    const stream = await connection.newStream([...this.#protocols]).catch(() => null);
    this.#opening.delete(connection);
    if (stream !== null) return this.#lead(peer, { connection, stream });
    this.#spent.add(connection);
    return this.#reach(peer);
  }

  #leadsBy(name: PeerName, connection: Connection): boolean {
    const link = this.#links.get(name);
    return link?.connection === connection && link.stream.writeStatus === 'writable';
  }

  #lead(peer: PeerId, link: Link): void {
    const name = peer.toString();
    const { connection, stream } = link;
    const former = this.#links.get(name);
    this.#links.set(name, link);
    // The router takes no other as long as this one is open.
    former?.stream.abort(new Error('there is a newer one'));
    stream.addEventListener('close', () => {
      if (this.#links.get(name) !== link) return;
      this.#links.delete(name);
      this.#spent.add(connection);
      void this.#reach(peer);
    });
    this.#topology.onConnect?.(peer, withStream(connection, stream));
    this.onOpened(name);
  }
}

/** A connection on which the router finds its stream open already, or none. */
function withStream(connection: Connection, stream: Stream | null): Connection {
  const newStream = async () => {
    if (stream?.status !== 'open') throw new Error('no stream is open there');
    return stream;
  };
  return Object.assign(Object.create(connection) as Connection, { newStream });
}

/** A stream whose loss looks like its end: at a loss the router would forget a neighbor who has another connection. */
function quietly(stream: Stream): Stream {
  const bytes = async function* () {
    try {
      yield* stream;
    } catch {
      // What was lost is lost; the next stream is on its way.
    }
  };
  const reading = {
    close: () => stream.close(),
    abort: (error: Error) => stream.abort(error),
    [Symbol.asyncIterator]: bytes,
  };
  // All that the router does with a stream on which it listens.
  return reading as unknown as Stream;
}
