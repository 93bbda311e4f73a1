import { setMaxListeners } from 'node:events';
import type { Network } from '../../protocols/network.ts';
import {
  isOnArc,
  ringPosition,
  type Scope,
  sameScope,
  scopesOverlap,
  scopeTest,
} from '../../protocols/updates/scope.ts';
import { type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import { linkedAbort } from '../../src/support/linked-abort.ts';
import { firstNotified, Timeout } from '../../src/support/notifier.ts';
import { type Clock, sleep } from '../../src/system/clock.ts';
import { type FingerTable, sortClockwise } from '../membership/finger-table.ts';
import type { Members } from '../membership/members.ts';
import { FeedRunner, type FeedRunnerInit } from './feed-runner.ts';
import type { Feeds } from './feeds.ts';
import { Repair, type RepairComponents } from './repair.ts';

/** The minimum interval between reassignments of the feeds. It batches changes, and is well below every timeout. */
export const ASSIGN_MS = 500;
/** The interval grows with the swarm, because each reassignment visits every peer. */
const ASSIGN_MS_PER_PEER = 2;
const MAX_ASSIGN_MS = 2_000;
/** The delay before retrying a neighbor that closed or refused a feed. */
const RETRY_MS = 2_000;
/** How long to avoid a neighbor that delivers nothing although updates exist. Another neighbor takes over its arc. */
export const AVOID_MS = 30_000;
/** The delay between requests to successive neighbors for missing updates. */
const REPAIR_MS = 1_000;
/** The cap on that delay, which starts doubling once every neighbor has been tried without success. */
const MAX_REPAIR_MS = 30_000;

export interface GossipFeedsComponents extends RepairComponents {
  readonly network: Network;
  readonly fingerTable: FingerTable;
}

export interface GossipFeedsInit extends FeedRunnerInit {
  /** Returns whether a peer has completed the handshake and so accepts subscriptions. */
  readonly admits: (peer: PeerName) => boolean;
}

/** The state of one feed. It is kept until the source acknowledges the close. */
interface Feed {
  readonly source: PeerName;
  readonly scope: Scope;
  readonly end: AbortController;
  done: Promise<void>;
  /** False while the feed is waiting for feeds with an overlapping scope to close. */
  isOpen: boolean;
  isCaughtUp: boolean;
  hasDelivered: boolean;
  lastUpdateMs: number;
}

/**
 * The gossip topology: a peer receives everyone's updates through a few neighbors. Each neighbor relays the peers on
 * one arc of the ring, starting at its own position, so that relay chains never form a cycle. A repair feed fetches the
 * updates that do not arrive this way, from one neighbor after another. See protocols/updates/README.md.
 */
export class GossipFeeds implements Feeds {
  readonly #network: Network;
  readonly #clock: Clock;
  readonly #members: Members;
  readonly #fingerTable: FingerTable;
  readonly #init: GossipFeedsInit;
  readonly #runner: FeedRunner;
  readonly #repair: Repair;
  readonly #stop = new AbortController();
  #task: Promise<unknown> | null = null;
  /** All feeds, including those that are closing or waiting to open. */
  readonly #feeds = new Set<Feed>();
  /** The feed that is fetching missing updates, if any. */
  #repairFeed: Feed | null = null;
  readonly #avoidedUntilMs = new Map<PeerName, number>();
  #reached = false;
  #holds = 0;

  constructor(components: GossipFeedsComponents, init: GossipFeedsInit) {
    this.#network = components.network;
    this.#clock = components.clock;
    this.#members = components.members;
    this.#fingerTable = components.fingerTable;
    this.#init = init;
    this.#repair = new Repair(components, components.network.self);
    this.#runner = new FeedRunner(components, {
      ...init,
      onTooFarBehind: (origin, source, floor) => {
        // Try other neighbors before requesting a snapshot. This source may have skipped the updates by adopting one.
        const owner = peerOf(origin);
        if (source === owner || this.#repair.hasAll([owner])) init.onTooFarBehind(origin, source, floor);
        else this.#repair.starve(owner);
      },
    });
    // Every feed listens to this signal, and Node.js warns about more than ten listeners by default.
    setMaxListeners(0, this.#stop.signal);
  }

  get count(): number {
    return [...this.#feeds].filter(({ isOpen }) => isOpen).length;
  }

  uses(source: PeerName): boolean {
    return [...this.#feeds].some((feed) => feed.source === source);
  }

  /** The first call subscribes to the updates of all peers. */
  follow(owner: PeerName): void {
    if (this.#stop.signal.aborted) return;
    this.#repair.follow(owner);
    this.#task ??= Promise.all([this.#assignLoop(), this.#repairLoop()]);
  }

  onMissing(origin: OriginKey, sequence: number): void {
    this.#repair.recordClaim(origin, sequence);
  }

  /** Returns true for every owner once the feeds of all arcs have been caught up at the same time. */
  isCaughtUp(): boolean {
    return this.#reached;
  }

  hold(): () => void {
    this.#holds++;
    this.#reached = false;
    for (const { end } of this.#feeds) end.abort();
    return () => {
      this.#holds--;
      // This peer may now lack updates that it had before, so start a repair immediately.
      this.#repair.more.notify();
    };
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#task;
    await Promise.all([...this.#feeds].map(({ done }) => done));
  }

  async #assignLoop(): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      if (this.#holds === 0) this.#assign();
      const waitMs = Math.min(MAX_ASSIGN_MS, Math.max(ASSIGN_MS, ASSIGN_MS_PER_PEER * this.#members.contributing()));
      await sleep(this.#clock, waitMs, signal);
    }
  }

  /** Closes the feeds whose source or scope has changed, and opens the missing ones. */
  #assign(): void {
    const sources = this.#sources();
    if (sources.length > 0) this.#repair.refresh(sources, (name) => sources.length > 1 && this.#avoidIdle(name));
    const missing = assignArcs(sources, this.#repair.names());
    for (const feed of this.#feeds) {
      if (feed.end.signal.aborted) continue;
      const scope = missing.get(feed.source);
      if (feed === this.#repairFeed) {
        if (!this.#isNeighbor(feed.source) || !this.#repair.hasAll(feed.scope)) feed.end.abort();
      } else if (scope !== undefined && sameScope(scope, feed.scope)) {
        missing.delete(feed.source);
      } else {
        feed.end.abort();
      }
    }
    for (const [source, scope] of missing) this.#open(source, scope);
  }

  /**
   * Returns the neighbors to subscribe to, in ring order from this peer: the preferred peer of each distance bucket. If
   * that peer is unavailable, the bucket keeps its current source, because the second choice often has many connections
   * already.
   */
  #sources(): PeerName[] {
    const serves = (name: PeerName) => this.#isNeighbor(name) && !this.#isAvoided(name);
    const present = new Set([...this.#feeds].map(({ source }) => source));
    const chosen = this.#fingerTable.buckets().flatMap((names) => {
      if (serves(names[0]!)) return names[0]!;
      return names.find((name) => present.has(name) && serves(name)) ?? names.find(serves) ?? [];
    });
    return sortClockwise(ringPosition(this.#network.self), chosen);
  }

  #isNeighbor(name: PeerName): boolean {
    return this.#network.connected.has(name) && this.#members.isLive(name) && this.#init.admits(name);
  }

  #isAvoided(name: PeerName): boolean {
    return (this.#avoidedUntilMs.get(name) ?? 0) > this.#clock.nowMs();
  }

  /** Stops using the source that relays the updates of `starved`, if it has delivered nothing within the timeout. */
  #avoidIdle(starved: PeerName): void {
    const nowMs = this.#clock.nowMs();
    for (const { source, scope, lastUpdateMs } of this.#feeds) {
      if (!scopeTest(scope, this.#network.self)(starved) || nowMs - lastUpdateMs < this.#repair.timeoutMs) continue;
      this.#avoidedUntilMs.set(source, nowMs + AVOID_MS);
    }
  }

  /** Creates a feed, which opens as soon as all feeds with an overlapping scope have closed. */
  #open(source: PeerName, scope: Scope): Feed {
    const owners = [...this.#feeds].filter((feed) => scopesOverlap(feed.scope, scope, this.#network.self));
    const end = linkedAbort(this.#stop.signal);
    const lastUpdateMs = this.#clock.nowMs();
    const done = Promise.resolve();
    const feed: Feed = {
      source,
      scope,
      end,
      done,
      isOpen: false,
      isCaughtUp: false,
      hasDelivered: false,
      lastUpdateMs,
    };
    this.#feeds.add(feed);
    feed.done = this.#run(feed, owners);
    return feed;
  }

  async #run(feed: Feed, owners: readonly Feed[]): Promise<void> {
    const { source, scope, end } = feed;
    await Promise.all(owners.map(({ done }) => done));
    if (!end.signal.aborted) {
      feed.isOpen = true;
      feed.lastUpdateMs = this.#clock.nowMs();
      const onUpdates = () => {
        feed.hasDelivered = true;
        feed.lastUpdateMs = this.#clock.nowMs();
      };
      const mayIdle = feed !== this.#repairFeed;
      await this.#runner.run({ source, scope, mayIdle, onCaughtUp: () => this.#onCaughtUp(feed), onUpdates }, end);
      if (!end.signal.aborted) this.#avoidedUntilMs.set(source, this.#clock.nowMs() + RETRY_MS);
    }
    this.#feeds.delete(feed);
    end.abort();
  }

  #onCaughtUp(feed: Feed): void {
    if (feed.end.signal.aborted) return;
    feed.isCaughtUp = true;
    if (feed === this.#repairFeed) feed.end.abort();
    const wasReached = this.#reached;
    this.#reached ||= [...this.#feeds].every((other) => other === this.#repairFeed || other.isCaughtUp);
    if (this.#reached && !wasReached) this.#members.changes.notify();
  }

  /** Requests missing updates from one neighbor after another. */
  async #repairLoop(): Promise<void> {
    const { signal } = this.#stop;
    /** The number of consecutive requests that returned nothing. */
    let emptyTries = 0;
    for (let turn = ringPosition(this.#network.self); !signal.aborted; turn++) {
      const scope = this.#repair.names();
      const neighbors = this.#repairSources(emptyTries);
      if (this.#holds === 0 && scope.length > 0 && neighbors.length > 0) {
        this.#repairFeed = this.#open(neighbors[turn % neighbors.length]!, scope);
        await this.#repairFeed.done;
        emptyTries = this.#repairFeed.hasDelivered ? 0 : emptyTries + 1;
        this.#repairFeed = null;
      }
      const doublings = this.#repair.isLacking ? 0 : Math.max(0, emptyTries - neighbors.length);
      if (await this.#pause(Math.min(MAX_REPAIR_MS, REPAIR_MS * 2 ** Math.min(doublings, 16)))) emptyTries = 0;
    }
  }

  /**
   * Returns the neighbors to request missing updates from. Avoided neighbors are included only after all others have
   * been tried, since an avoided neighbor may be the only one that has its own updates.
   */
  #repairSources(emptyTries: number): PeerName[] {
    const neighbors = [...this.#network.connected].filter((name) => this.#isNeighbor(name)).sort();
    const preferred = neighbors.filter((name) => !this.#isAvoided(name));
    return emptyTries < preferred.length ? preferred : neighbors;
  }

  /** Waits for `waitMs`. Returns true early if another peer needs repair. */
  async #pause(waitMs: number): Promise<boolean> {
    using timeout = new Timeout(this.#clock, waitMs);
    await firstNotified([this.#repair.more, timeout], this.#stop.signal);
    return !timeout.hasElapsed && !this.#stop.signal.aborted;
  }
}

/**
 * Assigns each source the arc of the ring from its own position to the next source. A relay is then always closer to an
 * update's origin than its receiver is. `sources` must be in ring order. The peers in `repaired` are excluded, because
 * the repair feed covers them.
 */
export function assignArcs(sources: readonly PeerName[], repaired: readonly PeerName[]): Map<PeerName, Scope> {
  const shares = new Map<PeerName, Scope>();
  const places = sources.map(ringPosition);
  for (const [index, source] of sources.entries()) {
    const from = places[index]!;
    const to = places[(index + 1) % places.length]!;
    // In the rare case that two sources have the same position, the second serves both.
    if (from === to && sources.length > 1) continue;
    const arc = { from, to };
    shares.set(source, { arc, but: repaired.filter((name) => isOnArc(arc, ringPosition(name))) });
  }
  return shares;
}
