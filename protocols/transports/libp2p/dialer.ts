import type { Connection, PeerId } from '@libp2p/interface';
import type { Multiaddr } from '@multiformats/multiaddr';
import type { PeerName } from '../../../src/sum/origin.ts';
import { sleep } from '../../../src/support/clock.ts';
import { linkedAbort } from '../../../src/support/linked-abort.ts';
import { systemClock } from '../../../src/support/system-clock.ts';
import { nameIn, withoutName } from './addresses.ts';
import { CONNECT_HEAD_START_MS, DIAL_TIMEOUT_MS, HANDSHAKE_HEAD_START_MS } from './constants.ts';

/** What a dialer needs of a libp2p node. */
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

/** libp2p tells it once TCP stands. */
const CONNECTED = 'upgrader:encrypt-outbound-connection';

/** An address led to this very peer. */
class OwnAddressError extends Error {}

/**
 * Dials addresses side by side. libp2p's own queue dials those of one peer one after the other, so that a dead one holds up
 * the live ones behind it.
 */
export class Dialer {
  readonly #self: PeerName;
  readonly #components: DialerComponents;
  readonly #stopping = new AbortController();

  constructor(components: DialerComponents) {
    this.#self = components.peerId.toString();
    this.#components = components;
  }

  /** Who answers first, or this peer where an address leads here and nobody else answers. Throws an AggregateError. */
  async dial(addresses: readonly Multiaddr[], signal?: AbortSignal): Promise<PeerName> {
    const connected = this.#connected(addresses);
    if (connected !== undefined) return connected;
    const race = linkedAbort(this.#stopping.signal);
    const giveUp = () => race.abort();
    if (signal?.aborted) giveUp();
    signal?.addEventListener('abort', giveUp);
    const cancel = systemClock.after(DIAL_TIMEOUT_MS, giveUp);
    try {
      return await Promise.any(await this.#start(addresses, race));
    } catch (error) {
      if ((error as AggregateError).errors.some((each) => each instanceof OwnAddressError)) return this.#self;
      throw error;
    } finally {
      cancel();
      giveUp();
      signal?.removeEventListener('abort', giveUp);
    }
  }

  /** Gives up all dials, for good. */
  stop(): void {
    this.#stopping.abort();
  }

  #connected(addresses: readonly Multiaddr[]): PeerName | undefined {
    const names = new Set(addresses.map(nameIn));
    const open = this.#components.connectionManager.getConnections().filter(({ status }) => status === 'open');
    return open.map(({ remotePeer }) => remotePeer.toString()).find((name) => names.has(name));
  }

  /** Gives each a head start on the next, for most have one that works: a handshake is work, and for the other side too. */
  async #start(addresses: readonly Multiaddr[], race: AbortController): Promise<Promise<PeerName>[]> {
    const dials: Promise<PeerName>[] = [];
    for (const address of addresses) {
      if (race.signal.aborted && dials.length > 0) break;
      let stands = false;
      const dial = this.#dialOne(address, race, () => {
        stands = true;
      });
      dials.push(dial);
      const headStart = async () => {
        await sleep(systemClock, CONNECT_HEAD_START_MS, race.signal);
        if (stands) await sleep(systemClock, HANDSHAKE_HEAD_START_MS, race.signal);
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
    if (isLate || this.#isSecond(connection)) connection.abort(new Error('another connection was first'));
    if (isLate) throw new Error('given up');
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

  /** Another host may have the same address on a network of its own: who is asked for by name is not here. */
  #refuseOwn(address: Multiaddr): void {
    const place = withoutName(address);
    if (!this.#components.transportManager.getAddrs().some((own) => own.equals(place))) return;
    if ((nameIn(address) ?? this.#self) === this.#self) throw new OwnAddressError();
    throw new Error('this peer itself listens there');
  }

  /** Of two dials at a time by different addresses. */
  #isSecond(connection: Connection): boolean {
    const all = this.#components.connectionManager.getConnections(connection.remotePeer);
    return all.some(
      ({ id, status, direction }) => id !== connection.id && status === 'open' && direction === 'outbound',
    );
  }
}
