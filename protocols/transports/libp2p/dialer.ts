import { addAbortListener, setMaxListeners } from 'node:events';
import type { Connection, PeerId } from '@libp2p/interface';
import type { Multiaddr } from '@multiformats/multiaddr';
import type { PeerName } from '../../../src/sum/origin.ts';
import { linkedAbort } from '../../../src/support/linked-abort.ts';
import { sleep } from '../../../src/system/clock.ts';
import { systemClock } from '../../../src/system/system-clock.ts';
import { isCircuit, nameIn, withoutName } from './addresses.ts';
import { CONNECT_HEAD_START_MS, DIAL_TIMEOUT_MS, HANDSHAKE_HEAD_START_MS } from './constants.ts';
import { pathOf } from './paths.ts';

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
export class AddressDialer {
  readonly #self: PeerName;
  readonly #components: DialerComponents;
  readonly #stopping = new AbortController();

  constructor(components: DialerComponents) {
    this.#self = components.peerId.toString();
    this.#components = components;
    // Each dial adds a listener, and Node warns about more than ten.
    setMaxListeners(0, this.#stopping.signal);
  }

  /**
   * Returns the first peer that answers, or this peer if an address points to it and no other peer answers. Otherwise
   * throws an AggregateError.
   */
  async dial(addresses: readonly Multiaddr[], signal?: AbortSignal): Promise<PeerName> {
    return this.#connected(addresses) ?? this.dialAgain(addresses, signal);
  }

  /** Like `dial`, but opens a new connection even if the peer is connected. */
  async dialAgain(addresses: readonly Multiaddr[], signal?: AbortSignal): Promise<PeerName> {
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
    const options = { signal: race.signal, onProgress };
    const connection = await (isCircuit(address)
      ? this.#connectRelayed(address, options)
      : this.#connect(address, options));
    const isLate = race.signal.aborted;
    if (isLate || this.#isDuplicate(connection))
      connection.abort(new Error('another connection was established first'));
    if (isLate) throw new Error('the dial was canceled');
    race.abort();
    return connection.remotePeer.toString();
  }

  async #connectRelayed(address: Multiaddr, { signal, onProgress }: DialOptions): Promise<Connection> {
    // libp2p would dial the relay at every address that it has ever reported.
    const relay = await this.dial([address.decapsulate('/p2p-circuit')], signal);
    if (relay === this.#self) throw new Error('this peer is that relay itself');
    // The established connection keeps listening to the dial's signal, so that signal must not abort afterward.
    const handshake = new AbortController();
    signal.throwIfAborted();
    using _ = addAbortListener(signal, () => handshake.abort());
    return await this.#connect(address, { signal: handshake.signal, onProgress });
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

  /** Returns whether a concurrent dial has already connected to the same peer through another address, as directly. */
  #isDuplicate(connection: Connection): boolean {
    const all = this.#components.connectionManager.getConnections(connection.remotePeer);
    return all
      .filter(({ id, status, direction }) => id !== connection.id && status === 'open' && direction === 'outbound')
      .some((other) => pathOf(other) === 'direct' || pathOf(connection) === 'relayed');
  }
}

/** Extracts a one-line cause from an error. libp2p wraps the cause in its own advice and a stack trace. */
export function causeOf(error: unknown): string {
  if (error instanceof AggregateError) return [...new Set(error.errors.map(causeOf))].join(', ');
  const text = error instanceof Error ? error.message : String(error);
  return /Error: (.+)/.exec(text)?.[1] ?? text.split('\n')[0]!;
}
