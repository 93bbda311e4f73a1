import type { PeerName } from '../../../src/sum/origin.ts';
import type { ChannelOptions } from '../../network.ts';
import { type TrafficMeter, trafficKindOf } from '../../traffic.ts';
import type { Lane, Link } from './link.ts';
import { type Carrier, SimulatedChannel } from './simulated-channel.ts';
import type { Trace } from './trace.ts';

/** The parts of a peer's network that a connection uses. */
export interface ConnectionEnd {
  readonly self: PeerName;
  readonly meter: TrafficMeter;
  readonly gossip: { readonly number: number };
  /** Adds to the peer's byte counters. */
  count(direction: 'sent' | 'received', bytes: number): void;
  readonly isRunning: boolean;
  /** See `Traffic`. */
  bulkBytesMoved: number;
}

/** One peer's end of a connection, with the link that carries its messages to the other end. */
export class Connection<Remote extends ConnectionEnd> {
  readonly remote: Remote;
  /** The remote peer's gossip index. */
  readonly number: number;
  /** The epoch of this connection; see `ConnectionEpochs`. */
  readonly epoch: number;
  readonly link: Link;
  readonly #self: ConnectionEnd;
  readonly #trace: Trace | undefined;
  readonly #channels = new Set<SimulatedChannel>();
  readonly #gossip: Lane = { lastArrivalMs: 0 };

  constructor(self: ConnectionEnd, init: { remote: Remote; epoch: number; link: Link; trace: Trace | undefined }) {
    this.remote = init.remote;
    this.number = init.remote.gossip.number;
    this.epoch = init.epoch;
    this.link = init.link;
    this.#self = self;
    this.#trace = init.trace;
  }

  /** Creates this peer's end of a new channel. */
  channel(
    { protocol, isInitiator, options }: { protocol: string; isInitiator: boolean; options: ChannelOptions },
    lost?: (problem: string) => void,
  ): SimulatedChannel {
    const { self, meter } = this.#self;
    const remote = this.remote.self;
    const kind = trafficKindOf(protocol, isInitiator);
    const onProgress = (bytes: number) => {
      channel.recordProgress(bytes);
      if (kind === 'updates') for (const end of [this.#self, this.remote]) end.bulkBytesMoved += bytes;
    };
    const lane: Lane = { lastArrivalMs: 0, onProgress };
    const carrier: Carrier = {
      carry: (bytes, arrive) => {
        this.#trace?.(self, `sends ${bytes} B of ${protocol} to ${remote}`);
        meter.sent(kind, bytes);
        this.carry(bytes, arrive, lane);
      },
      maybeCorrupt: (message) => this.#maybeCorrupt(message, 'sends'),
    };
    const ended = (channel: SimulatedChannel, problem: string | null) => {
      this.#channels.delete(channel);
      if (problem !== null) lost?.(problem);
    };
    const channel = new SimulatedChannel(remote, carrier, options, ended);
    this.#channels.add(channel);
    return channel;
  }

  gossip(data: Uint8Array, receive: (received: Uint8Array) => void): void {
    this.#self.meter.sent('status', data.byteLength);
    const sent = this.#maybeCorrupt(data, 'gossips');
    this.carry(sent.byteLength, () => receive(sent), this.#gossip);
  }

  #maybeCorrupt(message: Uint8Array, verb: string): Uint8Array {
    const arriving = this.link.maybeCorrupt(message);
    if (arriving !== message) this.#trace?.(this.#self.self, `${verb} a message that will arrive corrupted`);
    return arriving;
  }

  /** Sends bytes over the link. Without a `lane`, they arrive before any channel message that is sent later. */
  carry(bytes: number, arrive: () => void, lane?: Lane): void {
    const { remote } = this;
    const received = () => {
      if (!remote.isRunning) return;
      remote.count('received', bytes);
      arrive();
    };
    this.#self.count('sent', bytes);
    this.link.carry(bytes, received, lane);
  }

  closeChannels(): void {
    for (const channel of [...this.#channels]) channel.close();
  }

  loseChannels(): void {
    for (const channel of [...this.#channels]) channel.lose('the connection was lost');
  }
}
