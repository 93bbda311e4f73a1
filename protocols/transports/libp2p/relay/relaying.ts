import type { CircuitRelayService } from '@libp2p/circuit-relay-v2';
import type { Libp2p } from '@libp2p/interface';
import type { Multiaddr } from '@multiformats/multiaddr';
import type { Warn } from '../../../../src/support/warnings.ts';
import type { UploadShaper } from '../budget/upload-shaper.ts';
import type { SocketCounter } from '../counted-tcp.ts';
import type { AddressDialer } from '../dialer.ts';
import type { OwnAddresses } from '../own-addresses.ts';
import { circuitTransport } from './circuit-transport.ts';
import { DirectUpgrade } from './direct-upgrade.ts';
import { RelayClient } from './relay-client.ts';
import { RelayServer, throttledRelay } from './relay-server.ts';
import type { WebRtcComponents } from './webrtc.ts';

export interface RelayingInit {
  readonly listen: readonly string[];
  readonly relays: readonly Multiaddr[];
  /** The limit on the bytes per second that this node forwards for others. */
  readonly bytesPerSecond: number;
  readonly counter: SocketCounter;
  /** Paces the forwarded bytes along with the node's other uploads. Null for a node without a budget. */
  readonly shaper: UploadShaper | null;
  readonly onWarning: Warn;
}

/** Both sides of relaying for one node: it relays for others, and it uses relays to be reachable itself. */
export class Relaying {
  readonly #init: RelayingInit;
  #transport!: ReturnType<typeof circuitTransport>;
  #service!: CircuitRelayService;
  #libp2p!: WebRtcComponents;
  #parts: { readonly server: RelayServer; readonly client: RelayClient; readonly upgrade: DirectUpgrade } | null = null;

  constructor(init: RelayingInit) {
    this.#init = init;
  }

  /** The relays through which this peer can be dialed. */
  get relays(): readonly Multiaddr[] {
    return this.#parts?.client.relays ?? [];
  }

  /** The factory for the node's `transports` option. */
  readonly transport = (components: Parameters<typeof circuitTransport>[0]) => {
    this.#transport = circuitTransport(components);
    return this.#transport;
  };

  /** The factory for the node's `services` option. */
  readonly service = (components: Parameters<typeof throttledRelay>[0] & WebRtcComponents): CircuitRelayService => {
    this.#libp2p = components;
    this.#service = throttledRelay(components, this.#init.bytesPerSecond, this.#init.shaper);
    return this.#service;
  };

  /** Registers the handlers and listeners. Call before the node starts. */
  async attach(node: Libp2p<{ dialer: AddressDialer; addresses: OwnAddresses }>): Promise<void> {
    const { listen, relays: named, counter, onWarning } = this.#init;
    const { dialer, addresses } = node.services;
    const server = new RelayServer(node, this.#service, { listen, boundPorts: () => addresses.ports(), onWarning });
    const upgrade = new DirectUpgrade(
      { node, dialer, counter, libp2p: this.#libp2p },
      { relays: () => this.relays, onWarning },
    );
    const client = new RelayClient(
      { node, dialer, transport: this.#transport, upgrade },
      { named, reserves: listen.length > 0, onWarning },
    );
    this.#parts = { server, client, upgrade };
    await server.start();
  }

  /** Starts connecting to the named relays. Call after the node has started. */
  connect(): void {
    this.#parts?.client.start();
  }

  stop(): void {
    for (const part of Object.values(this.#parts ?? {})) part.stop();
  }
}
