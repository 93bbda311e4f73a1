import { setMaxListeners } from 'node:events';
import type { Network } from '../../protocols/network.ts';
import { type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';
import { firstNotified, Notifier, Timeout } from '../../src/support/notifier.ts';
import { MAX_PEERS } from '../../src/swarm-config.ts';
import { whileLive } from '../membership/failure-detector.ts';
import type { Members } from '../membership/members.ts';
import { FeedRunner, type FeedRunnerInit } from './feed-runner.ts';
import type { Feeds } from './feeds.ts';
import type { Inbox } from './inbox.ts';

/** Before a feed that broke off is opened again: long enough not to hammer, short beside a run. */
const RETRY_MS = 500;
/** The first time it is soon: as peers meet, one asks the other before that one knows it. */
const FIRST_RETRY_MS = 60;
/** A silent peer's updates are asked of one live peer after the other, each this long after the last was level. */
const ROTATE_MS = 1_000;
/** Both waits double while nothing comes of it, up to this. */
const MAX_WAIT_MS = 30_000;

/**
 * The direct topology: one feed from everyone, of their own updates. While a peer is silent or cannot be reached its updates
 * come from the logs of the others in turn. One task per peer runs its feeds one after the other, so no two feeds ever bring the
 * same origin.
 */
export class DirectFeeds implements Feeds {
  readonly #network: Network;
  readonly #clock: Clock;
  readonly #members: Members;
  readonly #runner: FeedRunner;
  readonly #stop = new AbortController();
  readonly #tasks = new Map<PeerName, Promise<void>>();
  /** Peers whose own updates are being fed at the moment, up to level with their source. */
  readonly #level = new Set<PeerName>();
  /** The feeds that run. */
  readonly #open = new Map<AbortController, PeerName>();
  /** How many have asked that none be open, now and ever. */
  #holds = 0;
  #timesHeld = 0;
  readonly #released = new Notifier();

  constructor(components: { network: Network; clock: Clock; members: Members; inbox: Inbox }, init: FeedRunnerInit) {
    this.#network = components.network;
    this.#clock = components.clock;
    this.#members = components.members;
    this.#runner = new FeedRunner(components, init);
    // One task for each peer waits on it; Node warns from eleven on.
    setMaxListeners(0, this.#stop.signal);
  }

  follow(owner: PeerName): void {
    if (this.#tasks.has(owner) || this.#tasks.size >= MAX_PEERS || this.#stop.signal.aborted) return;
    this.#tasks.set(owner, this.#keep(owner));
  }

  told(origin: OriginKey): void {
    this.follow(peerOf(origin));
  }

  reaches(owner: PeerName): boolean {
    return this.#level.has(owner);
  }

  get count(): number {
    return this.#open.size;
  }

  uses(source: PeerName): boolean {
    return [...this.#open.values()].includes(source);
  }

  hold(): () => void {
    this.#holds++;
    this.#timesHeld++;
    this.#level.clear();
    for (const end of this.#open.keys()) end.abort();
    return () => {
      this.#holds--;
      this.#released.notify();
    };
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#tasks.values());
  }

  async #keep(owner: PeerName): Promise<void> {
    const { signal } = this.#stop;
    let vain = 0;
    for (let turn = 0; !signal.aborted; ) {
      const source = this.#sourceOf(owner, turn);
      if (this.#holds > 0 || source === null) {
        await firstNotified([this.#released, this.#members.changes], signal);
        continue;
      }
      const { failed, hasBrought, held } = await this.#feed(owner, source);
      // Whoever is to be asked now, nobody was asked in vain for it.
      const isOther = held || (source !== owner && this.#isThere(owner));
      // Whoever brings what a peer out of reach publishes is asked again, and somebody else where nothing comes.
      const isRelayed = this.#members.isLive(owner) && !this.#isThere(owner);
      if (!isRelayed || !hasBrought) turn++;
      vain = hasBrought || isOther || isRelayed ? 0 : vain + 1;
      if (isOther) continue;
      // Every live peer is asked once before the waits grow.
      const doublings = Math.max(0, vain - this.#members.live().length);
      const retryMs = hasBrought ? RETRY_MS : Math.min(RETRY_MS, FIRST_RETRY_MS * 2 ** vain);
      const isBack = await this.#pause(owner, (failed ? retryMs : ROTATE_MS) * 2 ** Math.min(doublings, 16));
      if (isBack) vain = 0;
    }
  }

  /**
   * Waits before the next feed, no longer than until the owner is there again or this peer stands somewhere else, where it may
   * lack what it had; tells whether either is so.
   */
  async #pause(owner: PeerName, waitMs: number): Promise<boolean> {
    const { signal } = this.#stop;
    const timeout = new Timeout(this.#clock, Math.min(MAX_WAIT_MS, waitMs));
    const holds = this.#timesHeld;
    let isBack = false;
    for (let wasThere = this.#isThere(owner); !signal.aborted && !timeout.isOver && !isBack; ) {
      await firstNotified([this.#members.changes, this.#released, timeout], signal);
      const isThere = this.#isThere(owner);
      isBack = (isThere && !wasThere) || this.#timesHeld > holds;
      wasThere = isThere;
    }
    timeout.cancel();
    return isBack;
  }

  #isThere(owner: PeerName): boolean {
    return this.#members.isLive(owner) && this.#network.connected.has(owner);
  }

  /** The owner itself while it is there, else the next of the others. */
  #sourceOf(owner: PeerName, turn: number): PeerName | null {
    const { connected } = this.#network;
    if (this.#isThere(owner)) return owner;
    const others = this.#members.live().filter(({ name }) => name !== owner && connected.has(name));
    return others.length > 0 ? others[turn % others.length]!.name : null;
  }

  /** Runs one feed to its end; tells whether it failed or was held, and whether it brought anything. */
  async #feed(owner: PeerName, source: PeerName): Promise<{ failed: boolean; hasBrought: boolean; held: boolean }> {
    let hasBrought = false;
    const end = whileLive(this.#members, source, this.#stop.signal);
    const { signal } = end;
    this.#open.set(end, source);
    const holds = this.#timesHeld;
    const onLevel = () => {
      if (source !== owner && !this.#members.isLive(owner)) return end.abort();
      if (signal.aborted) return;
      this.#level.add(owner);
      this.#members.changes.notify();
    };
    const mayRest = source === owner;
    if (!mayRest) void this.#relieve(owner, end);
    const onUpdates = () => {
      hasBrought = true;
    };
    const failed = await this.#runner.run({ source, scope: [owner], mayRest, onLevel, onUpdates }, end);
    this.#open.delete(end);
    end.abort();
    return { failed, hasBrought, held: this.#timesHeld > holds };
  }

  /** Ends a feed that stands in for the owner's own as soon as that one can be had. */
  async #relieve(owner: PeerName, end: AbortController): Promise<void> {
    while (!end.signal.aborted && !this.#isThere(owner)) await this.#members.changes.wait(end.signal);
    end.abort();
  }
}
