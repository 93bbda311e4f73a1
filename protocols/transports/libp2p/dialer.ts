import type { Connection, PeerId } from '@libp2p/interface';
import type { Multiaddr } from '@multiformats/multiaddr';
import type { PeerName } from '../../../src/sum/origin.ts';
import { sleep } from '../../../src/support/clock.ts';
import { linkedAbort } from '../../../src/support/linked-abort.ts';
import { systemClock } from '../../../src/support/system-clock.ts';
import { nameIn, withoutName } from './addresses.ts';
import { CONNECT_HEAD_START_MS, DIAL_TIMEOUT_MS, HANDSHAKE_HEAD_START_MS } from './constants.ts';

/** The parts of a libp2p node that the dialer uses. */
export interface DialerComponents {
  readonly peerId: PeerId;
  readonly transportManager: {
    getAddrs(): Multiaddr[];
    dial(address: Multiaddr, options: DialOptions): Promise<Connection>;
  };
  readonly connectionManager: { getConnections(peer?: PeerId): Connection[] };
}

interface DialOptions {
  readonly signal: AbortSignal;
  readonly onProgress: (event: { type: string }) => void;
}

/** The progress event that libp2p emits once the TCP connection is established. */
const CONNECTED = 'upgrader:encrypt-outbound-connection';

/** Thrown if a dialed address points to this peer. */
class OwnAddressError extends Error {}

/**
 * Dials several addresses concurrently. libp2p's own dial queue tries a peer's addresses in sequence, so one dead
 * address delays all the others.
 */
export class Dialer {
  readonly #self: PeerName;
  readonly #components: DialerComponents;
  readonly #stopping = new AbortController();

  constructor(components: DialerComponents) {
    this.#self = components.peerId.toString();
    this.#components = components;
  }

  /**
   * Returns the first peer that answers, or this peer if an address points to it and no other peer answers. Otherwise
   * throws an AggregateError.
   */
  async dial(addresses: readonly Multiaddr[], signal?: AbortSignal): Promise<PeerName> {
    const connected = this.#connected(addresses);
    if (connected !== undefined) return connected;
    const race = linkedAbort(this.#stopping.signal);
    const abortDials = () => race.abort();
    if (signal?.aborted) abortDials();
    signal?.addEventListener('abort', abortDials);
    const cancel = systemClock.after(DIAL_TIMEOUT_MS, abortDials);
    try {
      return await Promise.any(await this.#start(addresses, race));
    } catch (error) {
      if ((error as AggregateError).errors.some((each) => each instanceof OwnAddressError)) return this.#self;
      throw error;
    } finally {
      cancel();
      abortDials();
      signal?.removeEventListener('abort', abortDials);
    }
  }

  /** Cancels all current and future dials. */
  stop(): void {
    this.#stopping.abort();
  }

  #connected(addresses: readonly Multiaddr[]): PeerName | undefined {
    const names = new Set(addresses.map(nameIn));
    const open = this.#components.connectionManager.getConnections().filter(({ status }) => status === 'open');
    return open.map(({ remotePeer }) => remotePeer.toString()).find((name) => names.has(name));
  }

  /** Starts the dials with staggered delays. The first address usually works, and handshakes cost both sides CPU. */
  async #start(addresses: readonly Multiaddr[], race: AbortController): Promise<Promise<PeerName>[]> {
    const dials: Promise<PeerName>[] = [];
    for (const address of addresses) {
      if (race.signal.aborted && dials.length > 0) break;
      let isTcpConnected = false;
      const dial = this.#dialOne(address, race, () => {
        isTcpConnected = true;
      });
      dials.push(dial);
      const headStart = async () => {
        await sleep(systemClock, CONNECT_HEAD_START_MS, race.signal);
        if (isTcpConnected) await sleep(systemClock, HANDSHAKE_HEAD_START_MS, race.signal);
      };
      if (dials.length < addresses.length) await Promise.race([dial.catch(() => {}), headStart()]);
    }
    return dials;
  }

  async #dialOne(address: Multiaddr, race: AbortController, onConnected: () => void): Promise<PeerName> {
    this.#refuseOwn(address);
    const onProgress = ({ type }: { type: string }) => {
      if (type === CONNECTED) onConnected();
    };
    const connection = await this.#connect(address, { signal: race.signal, onProgress });
    const isLate = race.signal.aborted;
    if (isLate || this.#isDuplicate(connection))
      connection.abort(new Error('another connection was established first'));
    if (isLate) throw new Error('the dial was canceled');
    race.abort();
    return connection.remotePeer.toString();
  }

  async #connect(address: Multiaddr, options: DialOptions): Promise<Connection> {
    try {
      return await this.#components.transportManager.dial(address, options);
    } catch (error) {
      throw (error as Error).name === 'InvalidPeerIdError' ? new OwnAddressError() : error;
    }
  }

  /**
   * Throws if this peer listens on `address`. If the address names another peer, it is not a self-dial: that peer has
   * the same address on a different private network.
   */
  #refuseOwn(address: Multiaddr): void {
    const place = withoutName(address);
    if (!this.#components.transportManager.getAddrs().some((own) => own.equals(place))) return;
    if ((nameIn(address) ?? this.#self) === this.#self) throw new OwnAddressError();
    throw new Error('this peer is listening on that address itself');
  }

  /** Returns whether a concurrent dial has already connected to the same peer through another address. */
  #isDuplicate(connection: Connection): boolean {
    const all = this.#components.connectionManager.getConnections(connection.remotePeer);
    return all.some(
      ({ id, status, direction }) => id !== connection.id && status === 'open' && direction === 'outbound',
    );
  }
}
