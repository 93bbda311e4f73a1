import { once, setMaxListeners } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type Listener, type ListenerEvents, TypedEventEmitter } from '@libp2p/interface';
import { getThinWaistAddresses } from '@libp2p/utils';
import type { Multiaddr } from '@multiformats/multiaddr';
import { hostAndPortOf } from '../addresses.ts';
import { MAX_CONNECTIONS, WEBSOCKET_TIMEOUT_MS } from '../constants.ts';
import type { OpenWebSocket } from './connection.ts';

/** Receives each accepted WebSocket. `signal` aborts when the listener closes. */
export type AcceptWebSocket = (open: OpenWebSocket, remoteAddr: Multiaddr, signal: AbortSignal) => void;

const UPGRADE_REQUIRED = 426;

/** Accepts WebSockets at any path of a plain HTTP port. Every other request gets an empty error response. */
export class WebSocketListener extends TypedEventEmitter<ListenerEvents> implements Listener {
  readonly #accept: AcceptWebSocket;
  readonly #closing = new AbortController();
  readonly #server: Server;
  #address: Multiaddr | undefined;

  constructor(accept: AcceptWebSocket) {
    super();
    this.#accept = accept;
    // Each pending handshake adds a listener, and Node warns about more than ten.
    setMaxListeners(0, this.#closing.signal);
    this.#server = createServer((_request, response) =>
      response.writeHead(UPGRADE_REQUIRED, { connection: 'close' }).end(),
    );
    this.#server.maxConnections = MAX_CONNECTIONS;
    // This closes sockets that send no request. An open WebSocket has no timeout.
    this.#server.timeout = WEBSOCKET_TIMEOUT_MS;
  }

  async listen(address: Multiaddr): Promise<void> {
    // Imported lazily, because most peers use only TCP.
    const { acceptWebSockets } = await import('./accept-websockets.ts');
    acceptWebSockets(this.#server, (open, remoteAddr) => this.#accept(open, remoteAddr, this.#closing.signal));
    this.#server.listen({ ...hostAndPortOf(address), ipv6Only: true });
    await once(this.#server, 'listening');
    this.#server.on('error', (error) => this.safeDispatchEvent('error', { detail: error }));
    this.#address = address;
    this.safeDispatchEvent('listening');
  }

  getAddrs(): Multiaddr[] {
    if (!this.#server.listening) return [];
    const { port } = this.#server.address() as AddressInfo;
    return getThinWaistAddresses(this.#address, port).map((address) => address.encapsulate('/ws'));
  }

  updateAnnounceAddrs(): void {
    // The listen addresses are announced as they are.
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.#server.close();
    this.#server.closeAllConnections();
    this.safeDispatchEvent('close');
  }
}
