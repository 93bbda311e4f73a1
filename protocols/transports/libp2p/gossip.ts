import { publicKeyToProtobuf } from '@libp2p/crypto/keys';
import type { GossipSub, SignedMessage } from '@libp2p/gossipsub';
import { RPC } from '@libp2p/gossipsub/message';
import type { Libp2p } from '@libp2p/interface';
import type { PeerName } from '../../../src/sum/origin.ts';
import { lengthPrefix } from './framing.ts';
import type { GossipLinks } from './gossip-links.ts';

/** The newest packet per topic that a neighbor missed because the router did not know the neighbor yet. */
type Missed = Map<string, Uint8Array>;

/**
 * Publish and subscribe over gossipsub. A message published right after a peer connects also reaches that peer, and a
 * slow neighbor does not block the others.
 */
export class Gossip {
  readonly #router: GossipSub;
  readonly #links: GossipLinks;
  readonly #receivers = new Map<string, (from: PeerName, data: Uint8Array) => void>();
  /** Neighbors to which the router has not sent anything yet. */
  readonly #newcomers = new Map<PeerName, Missed>();
  /** The signed form of this peer's own messages, keyed by payload. */
  readonly #signed = new WeakMap<Uint8Array, SignedMessage>();

  constructor(node: Libp2p<{ gossip: GossipSub; links: GossipLinks }>) {
    const self = node.peerId;
    this.#router = node.services.gossip;
    this.#links = node.services.links;
    this.#links.onOpened = (peer) => this.#catchUp(peer);
    node.addEventListener('peer:connect', ({ detail }) => this.#newcomers.set(detail.toString(), new Map()));
    node.addEventListener('peer:disconnect', ({ detail }) => this.#newcomers.delete(detail.toString()));
    this.#router.addEventListener('subscription-change', ({ detail }) => {
      const listens = detail.subscriptions.some(({ topic, subscribe }) => subscribe && this.#receivers.has(topic));
      if (!listens) this.#newcomers.delete(detail.peerId.toString());
    });
    this.#router.addEventListener('message', ({ detail }) => {
      // In strict signing mode, gossipsub has already verified the author's signature.
      if (detail.type !== 'signed') return;
      if (detail.from.equals(self)) this.#signed.set(detail.data, detail);
      // Copy the data, because it is a view into a larger Node buffer.
      else this.#receivers.get(detail.topic)?.(detail.from.toString(), new Uint8Array(detail.data));
    });
  }

  subscribe(topic: string, receive: (from: PeerName, data: Uint8Array) => void): void {
    this.#receivers.set(topic, receive);
  }

  /** Subscribes to the registered topics. Call after the node has started. */
  start(): void {
    for (const topic of this.#receivers.keys()) this.#router.subscribe(topic);
  }

  publish(topic: string, data: Uint8Array): void {
    // Best effort: the next status message supersedes a lost one.
    this.#publish(topic, data).catch(() => {});
  }

  async #publish(topic: string, data: Uint8Array): Promise<void> {
    const { recipients } = await this.#router.publish(topic, data);
    const message = this.#signed.get(data);
    if (message === undefined || this.#newcomers.size === 0) return;
    const packet = packetOf(message);
    const reached = new Set(recipients.map(String));
    for (const [newcomer, missed] of this.#newcomers) {
      if (reached.has(newcomer)) {
        this.#newcomers.delete(newcomer);
      } else {
        missed.set(topic, packet);
        this.#catchUp(newcomer);
      }
    }
  }

  #catchUp(peer: PeerName): void {
    const missed = this.#newcomers.get(peer);
    for (const [topic, packet] of missed ?? []) if (this.#links.send(peer, packet)) missed?.delete(topic);
  }
}

/** Encodes a signed message as a length-prefixed gossipsub packet. */
function packetOf({ from, data, sequenceNumber, topic, signature, key }: SignedMessage): Uint8Array {
  const seqno = new Uint8Array(8);
  new DataView(seqno.buffer).setBigUint64(0, sequenceNumber);
  const message = { from: from.toMultihash().bytes, data, seqno, topic, signature, key: publicKeyToProtobuf(key) };
  const packet = RPC.encode({ subscriptions: [], messages: [message] });
  return Buffer.concat([lengthPrefix(packet.length), packet]);
}
