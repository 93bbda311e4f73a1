import { publicKeyToProtobuf } from '@libp2p/crypto/keys';
import type { GossipSub, SignedMessage } from '@libp2p/gossipsub';
import { RPC } from '@libp2p/gossipsub/message';
import type { Libp2p } from '@libp2p/interface';
import type { PeerName } from '../../../src/sum/origin.ts';
import { lengthPrefix } from './framing.ts';
import type { GossipLinks } from './gossip-links.ts';

/** What a neighbor has missed that the router does not know yet: the newest message of each topic. */
type Missed = Map<string, Uint8Array>;

/**
 * Topics over gossipsub, such that what is published right after a connection reaches the new neighbor too, and nobody
 * waits for one that is slow.
 */
export class Gossip {
  readonly #router: GossipSub;
  readonly #links: GossipLinks;
  readonly #receivers = new Map<string, (from: PeerName, data: Uint8Array) => void>();
  /** Neighbors to whom the router has sent nothing yet. */
  readonly #newcomers = new Map<PeerName, Missed>();
  /** This peer's own messages as they were signed, by their data. */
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
      // Strict signing has verified that the author signed this message.
      if (detail.type !== 'signed') return;
      if (detail.from.equals(self)) this.#signed.set(detail.data, detail);
      // A copy, for the data is a Node buffer within a larger one.
      else this.#receivers.get(detail.topic)?.(detail.from.toString(), new Uint8Array(detail.data));
    });
  }

  subscribe(topic: string, receive: (from: PeerName, data: Uint8Array) => void): void {
    this.#receivers.set(topic, receive);
  }

  /** Joins the topics; the node has started. */
  start(): void {
    for (const topic of this.#receivers.keys()) this.#router.subscribe(topic);
  }

  publish(topic: string, data: Uint8Array): void {
    // Best effort: who misses a message gets the next one.
    this.#publish(topic, data).catch(() => {});
  }

  async #publish(topic: string, data: Uint8Array): Promise<void> {
    const { recipients } = await this.#router.publish(topic, data);
    const message = this.#signed.get(data);
    if (message === undefined || this.#newcomers.size === 0) return;
    const packet = packetOf(message);
    const told = new Set(recipients.map(String));
    for (const [newcomer, missed] of this.#newcomers) {
      if (told.has(newcomer)) {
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

/** A message as gossipsub sends it. */
function packetOf({ from, data, sequenceNumber, topic, signature, key }: SignedMessage): Uint8Array {
  const seqno = new Uint8Array(8);
  new DataView(seqno.buffer).setBigUint64(0, sequenceNumber);
  const message = { from: from.toMultihash().bytes, data, seqno, topic, signature, key: publicKeyToProtobuf(key) };
  const packet = RPC.encode({ subscriptions: [], messages: [message] });
  return Buffer.concat([lengthPrefix(packet.length), packet]);
}
