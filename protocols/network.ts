import type { PeerName } from '../src/sum/origin.ts';
import { invalidMessage, MurmurError } from '../src/support/errors.ts';
import type { Clock } from '../src/system/clock.ts';
import type { BytesByKind } from './traffic.ts';

/** An ordered, bidirectional stream of messages between two peers. */
export interface Channel {
  readonly remote: PeerName;
  /**
   * The bytes sent and received so far, including parts of messages. It tells a slow channel from a stalled one. Omitted
   * if the transport moves only whole messages.
   */
  readonly bytesMoved?: number;
  /**
   * Sends the concatenation of `pieces` as one message. Resolves when the channel can accept more (backpressure).
   * Rejects with STREAM_CLOSED. The caller must not modify the bytes afterward.
   */
  send(...pieces: readonly Uint8Array[]): Promise<void>;
  /**
   * Yields incoming messages until the remote peer closes the channel. Throws STREAM_CLOSED on a reset, and
   * MESSAGE_INVALID if a message exceeds `maxMessageBytes`. A slow reader slows down only this channel.
   */
  messages(): AsyncIterable<Uint8Array>;
  /** Flushes queued messages, then closes the sending direction. */
  close(): Promise<void>;
  /** Closes both directions immediately. */
  abort(): void;
}

export interface ChannelOptions {
  /** An incoming message longer than this aborts the channel before it is buffered. */
  readonly maxMessageBytes: number;
  readonly signal?: AbortSignal;
  /** Whether the opener resumes after a reset. The network then resets a relayed channel once it has a direct path. */
  readonly isResumable?: boolean;
}

/** How two peers are connected. */
export const paths = ['direct', 'relayed'] as const;
export type Path = (typeof paths)[number];

/** Byte counts at the transport level, including encryption, multiplexing and control traffic. */
export interface Traffic {
  readonly bytesSent: number;
  readonly bytesReceived: number;
  /** `bytesSent`, broken down by purpose. */
  readonly sentByKind: BytesByKind;
  /** Estimated bytes of packet headers and TCP acknowledgments, on top of `bytesSent`. Omitted if not applicable. */
  readonly headBytes?: number;
  /**
   * Grows while updates are sent or received, even within one message, and while a budget paces transfers or relayed
   * connections. Omitted if the transport moves only whole messages.
   */
  readonly bulkBytesMoved?: number;
  /** About how many of the bytes relayed for other peers have had to wait for the budget. Omitted if not applicable. */
  readonly pacedRelayBytes?: number;
}

/** Signs and verifies data, so that its author can be checked even if another peer relayed it. */
export interface Signer {
  /** Returns this peer's 64-byte signature of `bytes`. */
  sign(bytes: Uint8Array): Uint8Array;
  /** Returns whether `signature` is a valid signature of `bytes` by `peer`. */
  verify(peer: PeerName, bytes: Uint8Array, signature: Uint8Array): boolean;
}

/** A peer's interface to the network. The libp2p and simulated implementations pass the same contract tests. */
export interface Network {
  readonly self: PeerName;
  readonly signer: Signer;
  /** Addresses that other peers can dial, each ending in this peer's name. Empty before `start`. */
  readonly addresses: readonly string[];
  /** The currently connected peers. */
  readonly connected: ReadonlySet<PeerName>;
  /** The connected dedicated relays that may forward updates. They are not in `connected`, but accept channels. */
  readonly relays: ReadonlySet<PeerName>;
  /** Returns the best current path to a peer, or null if it is not connected. */
  pathTo(peer: PeerName): Path | null;
  /** Returns whether a peer is known to have exited. If only the path to it has failed, it may still be training. */
  hasExited(peer: PeerName): boolean;
  traffic(): Traffic;
  /** Binds the listening addresses. Throws ADDRESS_UNAVAILABLE. */
  start(): Promise<void>;
  /** Shuts down in the reverse order of startup. Idempotent. */
  stop(): Promise<void>;
  /**
   * Dials the addresses concurrently, connects to the first peer that answers, and returns its name. The addresses may
   * belong to different peers. Returns `self` if an address points to this peer and no other peer answers. Throws
   * JOIN_FAILED if no peer answers, and CONFIG_INVALID immediately if an address is malformed.
   */
  dial(addresses: string | readonly string[], signal?: AbortSignal): Promise<PeerName>;
  /** Aborts all connections to a peer. The peer may reconnect. */
  disconnect(peer: PeerName): void;
  /** Registers `serve` to be called for every channel that a remote peer opens for `protocol`. Call before `start`. */
  handle(protocol: string, options: ChannelOptions, serve: (channel: Channel) => void): void;
  /** Opens a channel to a peer. Throws STREAM_CLOSED if the peer is not connected or does not support `protocol`. */
  open(peer: PeerName, protocol: string, options: ChannelOptions): Promise<Channel>;
  /** Subscribes to a gossip topic. `from` is the verified author of each message. Call before `start`. */
  subscribe(topic: string, receive: (from: PeerName, data: Uint8Array) => void): void;
  /** Sends `data` to all subscribers, best effort. Throws MESSAGE_INVALID if it exceeds `MAX_GOSSIP_BYTES`. */
  publish(topic: string, data: Uint8Array): void;
  /** Calls `listener` when the first connection to a peer opens and when the last one closes. */
  onConnection(listener: (peer: PeerName, connected: boolean) => void): void;
}

/** Maximum size of a gossip message. A status message takes about 150 bytes; the rest is headroom. */
export const MAX_GOSSIP_BYTES = 2 ** 16;

/**
 * A message that takes longer than a timeout counts as progress if this many of its bytes move within the timeout. It is
 * the smallest piece that a peer with a budget sends.
 */
export const MIN_PROGRESS_BYTES = 256;

/** What anything that talks to other peers needs. A simulation replaces both. */
export interface NetworkAndClock {
  readonly network: Network;
  readonly clock: Clock;
}

/** Throws MESSAGE_INVALID if `data` is too large to gossip. Receivers would drop both the message and its sender. */
export function assertGossipBound(data: Uint8Array): void {
  if (data.byteLength <= MAX_GOSSIP_BYTES) return;
  const problem = `${data.byteLength} bytes exceeds the limit of ${MAX_GOSSIP_BYTES}`;
  throw invalidMessage('gossip', 'length', problem);
}

/** Sends the only message of a channel, and closes it. A requester that has disconnected needs no answer. */
export async function answerOnce(channel: Channel, message: Uint8Array): Promise<void> {
  try {
    await channel.send(message);
    await channel.close();
  } catch {
    channel.abort();
  }
}

/** Creates the error for a channel or connection that has been closed or lost. */
export function streamClosed(peer: PeerName, problem: string): MurmurError {
  return new MurmurError({ code: 'STREAM_CLOSED', peer, problem });
}

/** Creates the error for an oversized message. `bytes` is a lower bound, as the length may be only partly read. */
export function messageTooLong(bytes: number, maxMessageBytes: number): MurmurError {
  const problem = `at least ${bytes} bytes, which exceeds the limit of ${maxMessageBytes}`;
  return invalidMessage('channel message', 'length', problem);
}
