import { FORWARD_TIMEOUT_MS } from '../../protocols/forward/messages.ts';
import type { OriginKey, PeerName } from '../../src/sum/origin.ts';
import type { FeedComponents } from './feed-runner.ts';

/** How long a forwarder is avoided after its feed has failed. */
const AVOID_MS = 10_000;

/** Decides whether to take a peer's updates from the forwarder that it has named. */
export class ForwardedRoutes {
  readonly #components: FeedComponents;
  readonly #avoidedUntilMs = new Map<PeerName, number>();
  /** For each owner, where the forwarder's log begins, if that is beyond what this peer had. */
  readonly #gaps = new Map<PeerName, { readonly origin: OriginKey; readonly floor: number }>();
  /** For each owner that has announced updates that this peer lacks, the count that this peer has been stuck at. */
  readonly #stalls = new Map<PeerName, { readonly count: number; readonly sinceMs: number }>();

  constructor(components: FeedComponents) {
    this.#components = components;
  }

  /** Returns null if this peer should subscribe to the owner itself. */
  forwarderOf(owner: PeerName): PeerName | null {
    const { network, clock, members, inbox } = this.#components;
    const forwarder = members.get(owner)?.status?.forwarder;
    if (forwarder === undefined || forwarder === owner || !members.isLive(owner)) return null;
    const isReachable =
      network.relays.has(forwarder) || (network.connected.has(forwarder) && members.isLive(forwarder));
    if (!isReachable || clock.nowMs() < (this.#avoidedUntilMs.get(owner) ?? 0)) return null;
    const gap = this.#gaps.get(owner);
    return gap !== undefined && inbox.arrived.get(gap.origin) < gap.floor ? null : forwarder;
  }

  onGap(owner: PeerName, origin: OriginKey, floor: number): void {
    this.#gaps.set(owner, { origin, floor });
  }

  onFailed(owner: PeerName): void {
    this.#avoidedUntilMs.set(owner, this.#components.clock.nowMs() + AVOID_MS);
    this.#stalls.delete(owner);
  }

  /** Avoids a forwarder that delivers nothing although the owner has more. Call it while a feed from one is open. */
  checkProgress(owner: PeerName): void {
    const { clock, members, inbox } = this.#components;
    const { origin, published } = members.get(owner)!.status!;
    const count = inbox.arrived.get(origin);
    const stall = this.#stalls.get(owner);
    if (count >= published) this.#stalls.delete(owner);
    else if (stall?.count !== count) this.#stalls.set(owner, { count, sinceMs: clock.nowMs() });
    else if (clock.nowMs() - stall.sinceMs >= FORWARD_TIMEOUT_MS) this.onFailed(owner);
  }
}
