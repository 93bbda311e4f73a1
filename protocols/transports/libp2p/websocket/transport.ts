import {
  type ComponentLogger,
  type Connection,
  type CreateListenerOptions,
  type DialTransportOptions,
  type Listener,
  type Logger,
  type Transport,
  transportSymbol,
} from '@libp2p/interface';
import type { Multiaddr } from '@multiformats/multiaddr';
import { isWebSocket, urlOf } from '../addresses.ts';
import type { SocketCounter } from '../counted-tcp.ts';
import { WebSocketConnection } from './connection.ts';
import { WebSocketListener } from './listener.ts';

/**
 * Carries connections over WebSockets, for networks that only let HTTPS out. `@libp2p/websockets` has the same wire
 * format, but it cannot dial through a proxy, and it has no backpressure on reads.
 */
export class WebSocketTransport implements Transport {
  readonly [transportSymbol] = true;
  readonly [Symbol.toStringTag] = 'murmuration/websocket';
  readonly #shared: { readonly log: Logger; readonly counter: SocketCounter };

  constructor(logger: ComponentLogger, counter: SocketCounter) {
    this.#shared = { log: logger.forComponent('murmuration:websocket'), counter };
  }

  async dial(remoteAddr: Multiaddr, options: DialTransportOptions): Promise<Connection> {
    // Imported lazily, because most peers use only TCP.
    const { openWebSocket } = await import('./open-websocket.ts');
    const open = await openWebSocket(urlOf(remoteAddr), options.signal);
    const connection = new WebSocketConnection(open, { ...this.#shared, remoteAddr, direction: 'outbound' });
    try {
      return await options.upgrader.upgradeOutbound(connection, options);
    } catch (error) {
      connection.abort(error as Error);
      throw error;
    }
  }

  createListener({ upgrader }: CreateListenerOptions): Listener {
    return new WebSocketListener((open, remoteAddr, signal) => {
      const connection = new WebSocketConnection(open, { ...this.#shared, remoteAddr, direction: 'inbound' });
      upgrader.upgradeInbound(connection, { signal }).catch((error) => connection.abort(error));
    });
  }

  listenFilter(addresses: Multiaddr[]): Multiaddr[] {
    return addresses.filter(isWebSocket);
  }

  dialFilter(addresses: Multiaddr[]): Multiaddr[] {
    return addresses.filter(isWebSocket);
  }
}
