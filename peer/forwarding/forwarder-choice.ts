import {
  decodeOffer,
  encodeRequest,
  FORWARD_PROTOCOL,
  FORWARD_TIMEOUT_MS,
  MAX_OFFER_BYTES,
} from '../../protocols/forward/messages.ts';
import type { Channel, NetworkAndClock } from '../../protocols/network.ts';
import { isOf, type PeerName } from '../../src/sum/origin.ts';
import { isFailure } from '../../src/support/errors.ts';
import { MovingMedian } from '../../src/support/moving-median.ts';
import { sleep } from '../../src/system/clock.ts';
import type { Exchange } from '../exchange/exchange.ts';
import { byCapacity } from '../membership/member.ts';
import type { Members } from '../membership/members.ts';
import type { RoundPlanner } from '../planner/round-planner.ts';

const CHECK_MS = 1_000;
/** A peer looks for a forwarder after this many checks in a row at which its uplink was the limit. */
const LIMITED_CHECKS = 3;
/** A forwarder adds a hop, so it has to promise updates this many times as large. */
const MIN_GAIN = 1.5;
/**
 * An offer must also reach the peer's median rate over this many checks. Congestion lowers the link estimate
 * severalfold for about ten seconds, during which even an equally slow member looks fast.
 */
const MEDIAN_CHECKS = 60;
/** A forwarder is given up after this many offers that leave the peer with less than it had alone. */
const POOR_OFFERS = 10;
/** A good offer makes up for only this part of a poor one, because a clogged forwarder makes one whenever its queue drains. */
const GOOD_OFFER_CREDIT = 0.5;
/**
 * It is also given up this many offers after it has received the peer's last update. The peer then serves the rest
 * itself, because it must not exit while updates that only it and a relay have are still on their way.
 */
const FINAL_OFFERS = 5;
/** The delay before a forwarder is asked again. It doubles, unless the forwarder was of use for longer than that. */
const FIRST_RETRY_MS = 5_000;
const MAX_RETRY_MS = 300_000;

export interface ForwarderChoiceComponents extends NetworkAndClock {
  readonly members: Members;
  readonly exchange: Exchange;
  readonly planner: RoundPlanner;
}

export interface ForwarderChoiceInit {
  /** Whether the peer has published its last update. */
  readonly isStopped: () => boolean;
  /** Called when `planner.forwarder` has changed. */
  readonly onChange: () => void;
  readonly onInvalid: (peer: PeerName, problem: string) => void;
}

/** Finds a forwarder for a peer whose uplink limits its updates, and keeps it for as long as it helps. */
export class ForwarderChoice {
  readonly #components: ForwarderChoiceComponents;
  readonly #init: ForwarderChoiceInit;
  readonly #stop = new AbortController();
  readonly #retries = new Map<PeerName, { readonly atMs: number; readonly delayMs: number }>();
  /** The bytes per second at which the peer may publish without a forwarder. */
  readonly #medianRate = new MovingMedian(MEDIAN_CHECKS);
  #channel: Channel | null = null;

  constructor(components: ForwarderChoiceComponents, init: ForwarderChoiceInit) {
    this.#components = components;
    this.#init = init;
  }

  /** Runs until `stop` is called. */
  async run(): Promise<void> {
    const { clock, planner } = this.#components;
    const { signal } = this.#stop;
    for (let limited = 0; !signal.aborted; await sleep(clock, CHECK_MS, signal)) {
      if (planner.capacity !== undefined) this.#medianRate.add(planner.allowedBytesPerSecond);
      limited = planner.isLinkBound && !this.#init.isStopped() ? limited + 1 : 0;
      const candidate = limited >= LIMITED_CHECKS ? this.#candidate() : undefined;
      if (candidate === undefined) continue;
      const beganMs = clock.nowMs();
      await this.#use(candidate);
      const last = this.#retries.get(candidate)?.delayMs ?? 0;
      const delayMs = clock.nowMs() - beganMs > last + POOR_OFFERS * 2 * CHECK_MS ? 0 : 2 * last;
      const bounded = Math.max(FIRST_RETRY_MS, Math.min(MAX_RETRY_MS, delayMs));
      this.#retries.set(candidate, { atMs: clock.nowMs() + bounded, delayMs: bounded });
      limited = 0;
    }
  }

  /** Makes the receivers subscribe to this peer itself from now on. */
  stop(): void {
    this.#stop.abort();
    this.#channel?.abort();
  }

  /** Prefers a member, whose capacity is known, if it could serve all peers. */
  #candidate(): PeerName | undefined {
    const { network, clock, members, planner } = this.#components;
    const peers = members.contributing();
    if (peers < 3) return undefined;
    const needed = MIN_GAIN * peers * (planner.capacity ?? Number.POSITIVE_INFINITY);
    const able = members
      .live()
      .filter(({ name, status }) => network.connected.has(name) && (status?.capacity ?? 0) >= needed)
      .filter(({ status }) => status!.forwarder === undefined)
      .sort(byCapacity);
    const names = [...able.map(({ name }) => name), ...network.relays];
    // A member that has been given up may still announce its former capacity, so the others get their turn first.
    const dueMs = (name: PeerName) => this.#retries.get(name)?.atMs ?? 0;
    return names.sort((a, b) => dueMs(a) - dueMs(b)).find((name) => dueMs(name) <= clock.nowMs());
  }

  /** A member may have been chosen while this peer underestimated its own link. A relay announces no capacity. */
  #isFaster(name: PeerName): boolean {
    const { members, planner } = this.#components;
    const theirs = members.get(name)?.status?.capacity ?? Number.POSITIVE_INFINITY;
    return theirs >= (members.contributing() - 1) * (planner.capacity ?? 0);
  }

  async #use(name: PeerName): Promise<void> {
    const { network, members, exchange, planner } = this.#components;
    try {
      const channel = await network.open(name, FORWARD_PROTOCOL, { maxMessageBytes: MAX_OFFER_BYTES });
      this.#channel = channel;
      if (this.#stop.signal.aborted) return;
      const vector = [...exchange.inbox.taken.entries()].filter(([origin]) => isOf(origin, network.self));
      exchange.forwarder = name;
      await channel.send(encodeRequest({ receivers: Math.max(1, members.contributing() - 1), vector }));
      await this.#followOffers(channel);
    } catch (error) {
      if (!isFailure(error)) throw error;
      if (error.code === 'MESSAGE_INVALID') this.#init.onInvalid(name, error.message);
    } finally {
      this.#channel?.abort();
      this.#channel = exchange.forwarder = null;
      if (planner.forwarder !== null) {
        planner.useForwarder(null);
        this.#init.onChange();
      }
    }
  }

  async #followOffers(channel: Channel): Promise<void> {
    const { clock, members, exchange, planner } = this.#components;
    const name = channel.remote;
    const directRate = planner.allowedBytesPerSecond;
    const minOffer = Math.max(directRate, this.#medianRate.value ?? 0);
    let poorOffers = 0;
    let finalOffers = 0;
    const watch = () => clock.after(FORWARD_TIMEOUT_MS, () => channel.abort());
    let cancel = watch();
    try {
      for await (const message of channel.messages()) {
        cancel();
        cancel = watch();
        const bytesPerSecond = decodeOffer(message);
        const isFirst = planner.forwarder === null;
        if (isFirst && bytesPerSecond < Math.max(MIN_GAIN * directRate, minOffer)) return;
        // A member that has taken a forwarder of its own has no uplink to spare, whatever it still offers.
        if (members.get(name)?.status?.forwarder !== undefined) return;
        planner.useForwarder({ name, bytesPerSecond });
        if (isFirst) this.#init.onChange();
        // The peer's own uplink may be congested, so only the offer is compared with the median rate.
        const isPoor = bytesPerSecond < minOffer || planner.allowedBytesPerSecond < directRate || !this.#isFaster(name);
        poorOffers = isPoor ? poorOffers + 1 : Math.max(0, poorOffers - GOOD_OFFER_CREDIT);
        const isDelivered = this.#init.isStopped() && exchange.source.hasAcknowledged(name, exchange.published);
        finalOffers = isDelivered ? finalOffers + 1 : 0;
        if (poorOffers >= POOR_OFFERS || finalOffers >= FINAL_OFFERS) return;
      }
    } finally {
      cancel();
    }
  }
}
