import { setMaxListeners } from 'node:events';
import type { Network } from '../../protocols/network.ts';
import { isOnArc, overlap, placeOf, type Scope, sameScope, scopeTest } from '../../protocols/updates/scope.ts';
import { type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import { type Clock, sleep } from '../../src/support/clock.ts';
import { linkedAbort } from '../../src/support/linked-abort.ts';
import { firstNotified, Timeout } from '../../src/support/notifier.ts';
import { type FingerTable, upwards } from '../membership/finger-table.ts';
import type { Members } from '../membership/members.ts';
import { FeedRunner, type FeedRunnerInit } from './feed-runner.ts';
import type { Feeds } from './feeds.ts';
import { Repair, type RepairComponents } from './repair.ts';

/** Between two looks at who brings what: short beside the patience with anybody, and many changes at once are one. */
export const ASSIGN_MS = 500;
/** Or so much a peer, where that is longer: each look goes through all of them. */
const ASSIGN_MS_PER_PEER = 2;
const MAX_ASSIGN_MS = 2_000;
/** A neighbor that broke a feed off, or turned it away, is asked again after this. */
const RETRY_MS = 2_000;
/** A neighbor that brings nothing though there is something hands its arc over, and is asked again after this. */
export const AVOID_MS = 30_000;
/** Missing updates are asked of one neighbor after the other, each this long after the last was level. */
const REPAIR_MS = 1_000;
/** This doubles, once everyone has been asked in vain, up to here. */
const MAX_REPAIR_MS = 30_000;

export interface GossipFeedsComponents extends RepairComponents {
  readonly network: Network;
  readonly fingerTable: FingerTable;
}

export interface GossipFeedsInit extends FeedRunnerInit {
  /** Whether a peer has said hello, and so answers subscriptions. */
  readonly admits: (peer: PeerName) => boolean;
}

/** One feed, until its source's close is acknowledged. */
interface Feed {
  readonly source: PeerName;
  readonly scope: Scope;
  readonly end: AbortController;
  done: Promise<void>;
  /** From when those that owned any of its scope are closed. */
  isOpen: boolean;
  isLevel: boolean;
  hasBrought: boolean;
  lastUpdateMs: number;
}

/**
 * The gossip topology: every peer takes everybody's updates from a few neighbors, each of which owns an arc of the ring
 * that starts at itself, so that no chain of relays is a circle; and whatever does not come in this way from one
 * neighbor after the other. See protocols/updates/README.md.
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
  /** Those that are being closed, or wait for others to be closed, included. */
  readonly #feeds = new Set<Feed>();
  /** The one that brings missing updates. */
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
        // Others are asked first: a source that was behind itself holds merged what its receiver has in part.
        const owner = peerOf(origin);
        if (source === owner || this.#repair.hasAll([owner])) init.onTooFarBehind(origin, source, floor);
        else this.#repair.starve(owner);
      },
    });
    // Every feed listens to it; Node warns from eleven on.
    setMaxListeners(0, this.#stop.signal);
  }

  get count(): number {
    return [...this.#feeds].filter(({ isOpen }) => isOpen).length;
  }

  uses(source: PeerName): boolean {
    return [...this.#feeds].some((feed) => feed.source === source);
  }

  /** The first call begins to take in what everybody has. */
  follow(owner: PeerName): void {
    if (this.#stop.signal.aborted) return;
    this.#repair.follow(owner);
    this.#task ??= Promise.all([this.#lead(), this.#repairInTurn()]);
  }

  told(origin: OriginKey, sequence: number): void {
    this.#repair.told(origin, sequence);
  }

  /** Everyone, once the feeds of all arcs have been level together. */
  reaches(): boolean {
    return this.#reached;
  }

  hold(): () => void {
    this.#holds++;
    this.#reached = false;
    for (const { end } of this.#feeds) end.abort();
    return () => {
      this.#holds--;
      // What this peer had it may lack now: it asks for the missing updates at once.
      this.#repair.more.notify();
    };
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#task;
    await Promise.all([...this.#feeds].map(({ done }) => done));
  }

  async #lead(): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      if (this.#holds === 0) this.#assign();
      const waitMs = Math.min(MAX_ASSIGN_MS, Math.max(ASSIGN_MS, ASSIGN_MS_PER_PEER * this.#members.contributing()));
      await sleep(this.#clock, waitMs, signal);
    }
  }

  /** Closes the feeds whose source or scope is another one now, and opens those that are missing. */
  #assign(): void {
    const sources = this.#sources();
    if (sources.length > 0) this.#repair.look(sources, (name) => sources.length > 1 && this.#avoidIdle(name));
    const missing = shareOut(sources, this.#repair.names());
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
   * The neighbors to take updates from at present, upwards from this peer: of each class of distance the first. Until that
   * is connected whoever brings them already goes on: the next best is often one whom many are connected to.
   */
  #sources(): PeerName[] {
    const serves = (name: PeerName) => this.#isNeighbor(name) && !this.#isAvoided(name);
    const present = new Set([...this.#feeds].map(({ source }) => source));
    const chosen = this.#fingerTable.classes().flatMap((names) => {
      if (serves(names[0]!)) return names[0]!;
      return names.find((name) => present.has(name) && serves(name)) ?? names.find(serves) ?? [];
    });
    return upwards(placeOf(this.#network.self), chosen);
  }

  #isNeighbor(name: PeerName): boolean {
    return this.#network.connected.has(name) && this.#members.isLive(name) && this.#init.admits(name);
  }

  #isAvoided(name: PeerName): boolean {
    return (this.#avoidedUntilMs.get(name) ?? 0) > this.#clock.nowMs();
  }

  /** A starved peer's source that brings nothing at all is slow, or does not do its part. */
  #avoidIdle(starved: PeerName): void {
    const nowMs = this.#clock.nowMs();
    for (const { source, scope, lastUpdateMs } of this.#feeds) {
      if (!scopeTest(scope, this.#network.self)(starved) || nowMs - lastUpdateMs < this.#repair.patienceMs) continue;
      this.#avoidedUntilMs.set(source, nowMs + AVOID_MS);
    }
  }

  /** Runs beside the others as soon as those that own any of its scope are closed. */
  #open(source: PeerName, scope: Scope): Feed {
    const owners = [...this.#feeds].filter((feed) => overlap(feed.scope, scope, this.#network.self));
    const end = linkedAbort(this.#stop.signal);
    const lastUpdateMs = this.#clock.nowMs();
    const done = Promise.resolve();
    const feed: Feed = { source, scope, end, done, isOpen: false, isLevel: false, hasBrought: false, lastUpdateMs };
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
        feed.hasBrought = true;
        feed.lastUpdateMs = this.#clock.nowMs();
      };
      const mayRest = feed !== this.#repairFeed;
      await this.#runner.run({ source, scope, mayRest, onLevel: () => this.#noteLevel(feed), onUpdates }, end);
      if (!end.signal.aborted) this.#avoidedUntilMs.set(source, this.#clock.nowMs() + RETRY_MS);
    }
    this.#feeds.delete(feed);
    end.abort();
  }

  #noteLevel(feed: Feed): void {
    if (feed.end.signal.aborted) return;
    feed.isLevel = true;
    if (feed === this.#repairFeed) feed.end.abort();
    const wasReached = this.#reached;
    this.#reached ||= [...this.#feeds].every((other) => other === this.#repairFeed || other.isLevel);
    if (this.#reached && !wasReached) this.#members.changes.notify();
  }

  /** Asks one neighbor after the other for the missing updates, while there are any. */
  async #repairInTurn(): Promise<void> {
    const { signal } = this.#stop;
    /** Asked since anything came. */
    let vain = 0;
    for (let turn = placeOf(this.#network.self); !signal.aborted; turn++) {
      const scope = this.#repair.names();
      const neighbors = this.#asked(vain);
      if (this.#holds === 0 && scope.length > 0 && neighbors.length > 0) {
        this.#repairFeed = this.#open(neighbors[turn % neighbors.length]!, scope);
        await this.#repairFeed.done;
        vain = this.#repairFeed.hasBrought ? 0 : vain + 1;
        this.#repairFeed = null;
      }
      const doublings = this.#repair.isLacking ? 0 : Math.max(0, vain - neighbors.length);
      if (await this.#pause(Math.min(MAX_REPAIR_MS, REPAIR_MS * 2 ** Math.min(doublings, 16)))) vain = 0;
    }
  }

  /**
   * Whom to ask for missing updates: who has brought nothing of late only once all others were asked in vain. It may be out of reach itself, whose
   * updates nobody else has.
   */
  #asked(vain: number): PeerName[] {
    const neighbors = [...this.#network.connected].filter((name) => this.#isNeighbor(name)).sort();
    const apt = neighbors.filter((name) => !this.#isAvoided(name));
    return vain < apt.length ? apt : neighbors;
  }

  /** Waits, no longer than until one more peer needs repair; tells whether there is. */
  async #pause(waitMs: number): Promise<boolean> {
    const timeout = new Timeout(this.#clock, waitMs);
    await firstNotified([this.#repair.more, timeout], this.#stop.signal);
    timeout.cancel();
    return !timeout.isOver && !this.#stop.signal.aborted;
  }
}

/**
 * Who brings what: each of the sources, which are in their order on the ring, the arc from itself up to the next, so that
 * whoever passes an update on is nearer to its origin than whom it passes it to. Missing updates are left out.
 */
export function shareOut(sources: readonly PeerName[], repaired: readonly PeerName[]): Map<PeerName, Scope> {
  const shares = new Map<PeerName, Scope>();
  const places = sources.map(placeOf);
  for (const [index, source] of sources.entries()) {
    const [from, to] = [places[index]!, places[(index + 1) % places.length]!];
    // Of two in one place, which is rare, the other one serves both.
    if (from === to && sources.length > 1) continue;
    const arc = { from, to };
    shares.set(source, { arc, but: repaired.filter((name) => isOnArc(arc, placeOf(name))) });
  }
  return shares;
}
