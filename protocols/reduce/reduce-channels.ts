import { isDeepStrictEqual } from 'node:util';
import type { PeerName } from '../../src/sum/origin.ts';
import { invalidMessage, isFailure, type MurmurError } from '../../src/support/errors.ts';
import { Notifier, waitUntil } from '../../src/support/notifier.ts';
import { type Channel, type Network, streamClosed } from '../network.ts';
import {
  type ChunkBounds,
  decodeMessage,
  encodeChunk,
  encodeProposal,
  maxChunkBytes,
  type Proposal,
  REDUCE_PROTOCOL,
  type ReduceChunk,
} from './messages.ts';

export interface ReduceChannelsInit extends ChunkBounds {
  readonly admits: (peer: PeerName) => Promise<boolean>;
  readonly onInvalid: (peer: PeerName, problem: string) => void;
}

interface Incoming {
  readonly channel: Channel;
  /** The latest proposal, to which the following chunks belong. Null before the first one, and once the channel has ended. */
  proposal: Proposal | null;
  /** Nothing more is read until this chunk has been taken. */
  chunk: ReduceChunk | null;
  /** Set if the channel has ended with an invalid message. */
  failure: MurmurError | null;
}

interface Outgoing {
  /** Settles once all messages so far have been sent. */
  sent: Promise<Channel>;
  proposal: Proposal | null;
}

/** Exchanges proposals and chunks in order. A chunk arrives only while its sender and its receiver propose the same. */
export class ReduceChannels {
  /** Notified when a message arrives or is taken, and when a channel ends. */
  readonly changes = new Notifier();
  readonly #network: Network;
  readonly #init: ReduceChannelsInit;
  readonly #incoming = new Map<PeerName, Incoming>();
  readonly #outgoing = new Map<PeerName, Outgoing>();
  readonly #stop = new AbortController();
  #proposal: Proposal | null = null;

  constructor(network: Network, init: ReduceChannelsInit) {
    this.#network = network;
    this.#init = init;
  }

  /** Registers the protocol handler. Call it before the network starts. */
  start(): void {
    this.#network.handle(REDUCE_PROTOCOL, { maxMessageBytes: maxChunkBytes(this.#init) }, async (channel) => {
      if (!(await this.#init.admits(channel.remote)) || this.#stop.signal.aborted) return channel.abort();
      const incoming: Incoming = { channel, proposal: null, chunk: null, failure: null };
      this.#incoming.get(channel.remote)?.channel.abort();
      this.#incoming.set(channel.remote, incoming);
      await this.#read(incoming);
    });
  }

  get self(): PeerName {
    return this.#network.self;
  }

  /** The most values in one chunk. */
  get chunkLength(): number {
    return this.#init.size;
  }

  proposalOf(peer: PeerName): Proposal | null {
    return this.#incoming.get(peer)?.proposal ?? null;
  }

  /** Whether a peer proposes the same as this one. */
  agrees(peer: PeerName): boolean {
    return this.#proposal !== null && isDeepStrictEqual(this.proposalOf(peer), this.#proposal);
  }

  /** Sends a proposal to those of the peers that do not have it yet. Call it again to replace failed channels. */
  propose(proposal: Proposal, peers: readonly PeerName[]): void {
    for (const peer of peers) {
      const outgoing = this.#outgoing.get(peer) ?? this.#open(peer);
      if (isDeepStrictEqual(outgoing.proposal, proposal)) continue;
      outgoing.proposal = proposal;
      this.#enqueue(peer, outgoing, encodeProposal(proposal)).catch(() => {});
    }
    if (isDeepStrictEqual(this.#proposal, proposal)) return;
    this.#proposal = proposal;
    this.changes.notify();
  }

  /** Withdraws the proposal. The chunks that have been sent still arrive. */
  withdraw(): void {
    for (const { sent } of this.#outgoing.values()) sent.then((channel) => channel.close()).catch(() => {});
    this.#outgoing.clear();
    this.#proposal = null;
    this.changes.notify();
  }

  /** Sends a chunk to a peer that has this one's proposal. Throws STREAM_CLOSED. */
  async send(to: PeerName, chunk: ReduceChunk): Promise<void> {
    const outgoing = this.#outgoing.get(to);
    if (outgoing === undefined) throw streamClosed(to, 'stopped participating in the all-reduce');
    await this.#enqueue(to, outgoing, encodeChunk(chunk));
  }

  /**
   * Receives the next chunk from a peer. Throws MESSAGE_INVALID if it does not have the given turn, step and length,
   * and STREAM_CLOSED if the peer no longer agrees or `signal` aborts.
   */
  async receive(
    from: PeerName,
    { turn, step, length }: { turn: number; step: number; length?: number },
    signal: AbortSignal,
  ): Promise<ReduceChunk> {
    const incoming = this.#incoming.get(from);
    const proposal = this.#proposal;
    const isOpen = () => this.#proposal === proposal && this.#incoming.get(from) === incoming && this.agrees(from);
    await waitUntil(() => !isOpen() || incoming!.chunk !== null, this.changes, signal);
    if (signal.aborted || !isOpen())
      throw incoming?.failure ?? streamClosed(from, 'stopped participating in the all-reduce');
    const part = incoming!.chunk!;
    incoming!.chunk = null;
    this.changes.notify();
    if (part.turn === turn && part.step === step && part.values.length === (length ?? part.values.length)) return part;
    const problem =
      `expected ${length ?? 'any'} values for step ${step} of all-reduce ${turn}, ` +
      `but got ${part.values.length} for step ${part.step} of all-reduce ${part.turn}`;
    const error = invalidMessage('all-reduce message', 'step', problem);
    this.#init.onInvalid(from, error.message);
    throw error;
  }

  stop(): void {
    this.#stop.abort();
    for (const { channel } of this.#incoming.values()) channel.abort();
    for (const { sent } of this.#outgoing.values()) sent.then((channel) => channel.abort()).catch(() => {});
    this.#outgoing.clear();
    this.#proposal = null;
    this.changes.notify();
  }

  #open(peer: PeerName): Outgoing {
    const outgoing = { sent: this.#network.open(peer, REDUCE_PROTOCOL, { maxMessageBytes: 0 }), proposal: null };
    this.#outgoing.set(peer, outgoing);
    // The receiver sends nothing, so this only notices the channel's end.
    const forget = () => this.#forget(peer, outgoing);
    outgoing.sent.then((channel) => channel.messages()[Symbol.asyncIterator]().next()).then(forget, forget);
    return outgoing;
  }

  #enqueue(peer: PeerName, outgoing: Outgoing, message: Uint8Array): Promise<unknown> {
    outgoing.sent = outgoing.sent.then(async (channel) => {
      await channel.send(message);
      return channel;
    });
    outgoing.sent.catch(() => this.#forget(peer, outgoing));
    return outgoing.sent;
  }

  #forget(peer: PeerName, outgoing: Outgoing): void {
    if (this.#outgoing.get(peer) === outgoing) this.#outgoing.delete(peer);
  }

  async #read(incoming: Incoming): Promise<void> {
    const { channel } = incoming;
    const isDone = () =>
      incoming.chunk === null || this.#incoming.get(channel.remote) !== incoming || !this.agrees(channel.remote);
    try {
      for await (const bytes of channel.messages()) {
        const message = decodeMessage(bytes, this.#init);
        if ('attempt' in message) incoming.proposal = message;
        else incoming.chunk = message;
        this.changes.notify();
        await waitUntil(isDone, this.changes, this.#stop.signal);
        incoming.chunk = null;
      }
    } catch (error) {
      if (!isFailure(error)) throw error;
      if (error.code === 'MESSAGE_INVALID') {
        incoming.failure = error;
        this.#init.onInvalid(channel.remote, error.message);
      }
    } finally {
      channel.abort();
      incoming.proposal = null;
      this.changes.notify();
    }
  }
}
