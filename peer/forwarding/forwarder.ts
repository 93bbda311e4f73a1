import {
  decodeRequest,
  encodeOffer,
  FORWARD_PROTOCOL,
  FORWARD_TIMEOUT_MS,
  type ForwardRequest,
  MAX_REQUEST_BYTES,
  OFFER_INTERVAL_MS,
} from '../../protocols/forward/messages.ts';
import type { Channel, NetworkAndClock } from '../../protocols/network.ts';
import type { UpdateSource } from '../../protocols/updates/update-source.ts';
import { isOf, type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import { isFailure } from '../../src/support/errors.ts';
import { sleep } from '../../src/system/clock.ts';
import { LinkEstimate } from '../planner/link-estimate.ts';
import { BUDGET_SHARE, LINK_SHARE } from '../planner/round-plan.ts';

/** Four swarms of the largest size that has the direct topology. */
const MAX_PUBLISHERS = 64;

export interface ForwarderComponents extends NetworkAndClock {
  readonly source: UpdateSource;
}

export interface ForwarderInit {
  /** The limit on this node's uploads in bytes per second, or null for none. */
  readonly budget: number | null;
  /** Returns what a member can upload now. Its status, by which it was chosen, may be outdated. */
  readonly capacity?: () => number | undefined;
  readonly admits: (peer: PeerName) => boolean;
  readonly onInvalid: (peer: PeerName, problem: string) => void;
  /** Fills the log with a publisher's updates until `signal` aborts. A member has its own feeds for that. */
  readonly fetch?: (publisher: PeerName, request: ForwardRequest, signal: AbortSignal) => Promise<void>;
}

interface Publisher {
  readonly end: AbortController;
  readonly link: LinkEstimate;
  /** The origin of the latest update. */
  origin: OriginKey | null;
  /** The bytes that have been forwarded in the current interval between offers, and per second in the last one. */
  bytes: number;
  bytesPerSecond: number;
}

/** Tells publishers how much of their updates this node can pass on. See protocols/forward/README.md. */
export class Forwarder {
  readonly #components: ForwarderComponents;
  readonly #init: ForwarderInit;
  readonly #publishers = new Map<PeerName, Publisher>();
  #isStopped = false;

  constructor(components: ForwarderComponents, init: ForwarderInit) {
    this.#components = components;
    this.#init = init;
  }

  /** Registers the protocol handler. Call it before the network starts. */
  start(): void {
    this.#components.network.handle(FORWARD_PROTOCOL, { maxMessageBytes: MAX_REQUEST_BYTES }, (channel) => {
      void this.#serve(channel);
    });
  }

  /** The part of the budget that forwarding leaves for this node's own updates. Null if there is no budget. */
  get ownBudget(): number | null {
    const { budget } = this.#init;
    const load = [...this.#publishers.values()].reduce((sum, { bytesPerSecond }) => sum + bytesPerSecond, 0);
    return budget && Math.max(budget - load / BUDGET_SHARE, budget / (this.#publishers.size + 1));
  }

  /** Call after an update has been added to the log. */
  arrived(origin: OriginKey, sequence: number, bytes: number): void {
    const publisher = this.#publishers.get(peerOf(origin));
    if (publisher === undefined) return;
    const subscribers = this.#components.source.receivedCounts(() => true, origin).size;
    publisher.origin = origin;
    publisher.bytes += subscribers * bytes;
    if (subscribers > 0) publisher.link.sent(sequence, bytes, this.#components.clock.nowMs());
  }

  stop(): void {
    this.#isStopped = true;
    for (const { end } of this.#publishers.values()) end.abort();
  }

  async #serve(channel: Channel): Promise<void> {
    const name = channel.remote;
    const isFull = this.#isStopped || this.#publishers.size >= MAX_PUBLISHERS;
    if (isFull || this.#publishers.has(name) || !this.#init.admits(name)) return channel.abort();
    const publisher = this.#add(name);
    const { end } = publisher;
    const tasks: Promise<unknown>[] = [];
    const cancel = this.#components.clock.after(FORWARD_TIMEOUT_MS, () => end.abort());
    end.signal.addEventListener('abort', () => channel.abort());
    try {
      const messages = channel.messages()[Symbol.asyncIterator]();
      const first = await messages.next();
      cancel();
      const request = first.done ? null : decodeRequest(first.value);
      if (!request?.vector.every(([origin]) => isOf(origin, name))) return;
      if (this.#init.fetch) tasks.push(this.#init.fetch(name, request, end.signal));
      tasks.push(this.#sendOffers(channel, publisher, request), messages.next());
      await Promise.race(tasks);
    } catch (error) {
      if (!isFailure(error)) throw error;
      // Any other failure is a lost connection, after which the publisher serves its receivers itself.
      if (error.code === 'MESSAGE_INVALID') this.#init.onInvalid(name, error.message);
    } finally {
      cancel();
      end.abort();
      await Promise.allSettled(tasks);
      this.#publishers.delete(name);
    }
  }

  #add(name: PeerName): Publisher {
    const { clock, source } = this.#components;
    const end = new AbortController();
    const receivedCounts = () =>
      publisher.origin === null ? new Map() : source.receivedCounts(() => true, publisher.origin);
    const link = new LinkEstimate({ clock, source, receivedCounts }, end.signal);
    const publisher: Publisher = { end, link, origin: null, bytes: 0, bytesPerSecond: 0 };
    this.#publishers.set(name, publisher);
    return publisher;
  }

  async #sendOffers(channel: Channel, publisher: Publisher, { receivers }: ForwardRequest): Promise<void> {
    const { signal } = publisher.end;
    const budget = this.#init.budget ?? Number.POSITIVE_INFINITY;
    // After the first offer, the forwarded updates measure the link themselves.
    for (let total = this.#init.capacity?.() ?? budget; !signal.aborted; total = budget) {
      // The publisher's receivers will probably ask too.
      const share = (BUDGET_SHARE * total) / Math.max(this.#publishers.size, receivers + 1) / receivers;
      await channel.send(encodeOffer(Math.min(share, LINK_SHARE * 1000 * publisher.link.bytesPerMs)));
      await sleep(this.#components.clock, OFFER_INTERVAL_MS, signal);
      publisher.bytesPerSecond = (1000 * publisher.bytes) / OFFER_INTERVAL_MS;
      publisher.bytes = 0;
    }
  }
}
