import { setMaxListeners } from 'node:events';
import type { Network } from '../../protocols/network.ts';
import { MAX_PEERS } from '../../src/config/swarm-config.ts';
import { type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import { linkedAbort } from '../../src/support/linked-abort.ts';
import { abortWhen, firstNotified, Notifier, Timeout } from '../../src/support/notifier.ts';
import type { Clock } from '../../src/system/clock.ts';
import { whileLive } from '../membership/failure-detector.ts';
import type { Members } from '../membership/members.ts';
import { type FeedComponents, FeedRunner, type FeedRunnerInit } from './feed-runner.ts';
import type { Feeds } from './feeds.ts';
import { ForwardedRoutes } from './forwarded-routes.ts';

/** The delay before reopening a failed feed. */
const RETRY_MS = 500;
/** The first retry is quick, because a new peer may subscribe before the source has finished the handshake. */
const FIRST_RETRY_MS = 60;
/** The delay between requests to successive peers for the updates of a silent peer. */
const ROTATE_MS = 1_000;
/** The cap on both delays, which double while requests return nothing. */
const MAX_WAIT_MS = 30_000;

/**
 * The direct topology: this peer subscribes to every other peer for that peer's own updates, or to the forwarder that
 * it names. If a peer is silent or unreachable, its updates are fetched from the logs of the other peers in turn. One
 * task per peer runs its feeds sequentially, so two feeds never deliver the same origin.
 */
export class DirectFeeds implements Feeds {
  readonly #network: Network;
  readonly #clock: Clock;
  readonly #members: Members;
  readonly #runner: FeedRunner;
  readonly #routes: ForwardedRoutes;
  readonly #stop = new AbortController();
  readonly #tasks = new Map<PeerName, Promise<void>>();
  /** The peers whose feed has caught up since the last `hold`. */
  readonly #caughtUp = new Set<PeerName>();
  /** The open feeds and their sources. */
  readonly #open = new Map<AbortController, PeerName>();
  /** The number of active holds. `#timesHeld` also counts the released ones. */
  #holds = 0;
  #timesHeld = 0;
  readonly #released = new Notifier();

  constructor(components: FeedComponents, init: FeedRunnerInit) {
    this.#network = components.network;
    this.#clock = components.clock;
    this.#members = components.members;
    this.#runner = new FeedRunner(components, init);
    this.#routes = new ForwardedRoutes(components);
    // One task per peer listens to this signal, and Node.js warns about more than ten listeners by default.
    setMaxListeners(0, this.#stop.signal);
  }

  follow(owner: PeerName): void {
    if (this.#tasks.has(owner) || this.#tasks.size >= MAX_PEERS || this.#stop.signal.aborted) return;
    this.#tasks.set(owner, this.#followLoop(owner));
  }

  onMissing(origin: OriginKey): void {
    this.follow(peerOf(origin));
  }

  isCaughtUp(owner: PeerName): boolean {
    return this.#caughtUp.has(owner);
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
    this.#caughtUp.clear();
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

  async #followLoop(owner: PeerName): Promise<void> {
    const { signal } = this.#stop;
    let emptyTries = 0;
    for (let turn = 0; !signal.aborted;) {
      const forwarder = this.#holds === 0 ? this.#routes.forwarderOf(owner) : null;
      if (forwarder !== null) {
        await this.#forwardedFeed(owner, forwarder);
        continue;
      }
      const source = this.#sourceOf(owner, turn);
      if (this.#holds > 0 || source === null) {
        await firstNotified([this.#released, this.#members.changes], signal);
        continue;
      }
      const { failed, hasDelivered, held } = await this.#feed(owner, source);
      // Retry immediately if the feed was only held, or if there is a better source now.
      const isOther = held || this.#hasBetterSource(owner, source);
      // For a live but unreachable owner, keep the relay that delivered updates. Otherwise try the next source.
      const isRelayed = this.#members.isLive(owner) && !this.#isReachable(owner);
      if (!isRelayed || !hasDelivered) turn++;
      emptyTries = hasDelivered || isOther || isRelayed ? 0 : emptyTries + 1;
      if (isOther) continue;
      // Try every live peer once before backing off.
      const doublings = Math.max(0, emptyTries - this.#members.live().length);
      const retryMs = hasDelivered ? RETRY_MS : Math.min(RETRY_MS, FIRST_RETRY_MS * 2 ** emptyTries);
      const isBack = await this.#pause(owner, (failed ? retryMs : ROTATE_MS) * 2 ** Math.min(doublings, 16));
      if (isBack) emptyTries = 0;
    }
  }

  /**
   * Waits before opening the next feed. Returns true early if the owner becomes reachable, or if the feeds are held,
   * because this peer may then lack updates that it had before.
   */
  async #pause(owner: PeerName, waitMs: number): Promise<boolean> {
    const { signal } = this.#stop;
    using timeout = new Timeout(this.#clock, Math.min(MAX_WAIT_MS, waitMs));
    const holds = this.#timesHeld;
    let isBack = false;
    for (let wasThere = this.#isReachable(owner); !signal.aborted && !timeout.hasElapsed && !isBack;) {
      await firstNotified([this.#members.changes, this.#released, timeout], signal);
      const isThere = this.#isReachable(owner);
      isBack = (isThere && !wasThere) || this.#timesHeld > holds;
      wasThere = isThere;
    }
    return isBack;
  }

  #isReachable(owner: PeerName): boolean {
    return this.#members.isLive(owner) && this.#network.connected.has(owner);
  }

  /** Returns the owner if it is reachable, and otherwise the next connected peer in turn. */
  #sourceOf(owner: PeerName, turn: number): PeerName | null {
    const { connected } = this.#network;
    if (this.#isReachable(owner)) return owner;
    const others = this.#members.live().filter(({ name }) => name !== owner && connected.has(name));
    return others.length > 0 ? others[turn % others.length]!.name : null;
  }

  /** Runs one feed until it closes. Returns whether it failed, delivered updates, or was closed by `hold`. */
  async #feed(owner: PeerName, source: PeerName): Promise<{ failed: boolean; hasDelivered: boolean; held: boolean }> {
    let hasDelivered = false;
    const end = whileLive(this.#members, source, this.#stop.signal);
    this.#open.set(end, source);
    const holds = this.#timesHeld;
    const onCaughtUp = () => {
      if (source !== owner && !this.#members.isLive(owner)) end.abort();
      else this.#onCaughtUp(owner, end);
    };
    const mayIdle = source === owner;
    const isOutdated = () => this.#hasBetterSource(owner, source);
    void abortWhen(isOutdated, this.#members.changes, end);
    const onUpdates = () => {
      hasDelivered = true;
      if (isOutdated()) end.abort();
    };
    const failed = await this.#runner.run({ source, scope: [owner], mayIdle, onCaughtUp, onUpdates }, end);
    this.#open.delete(end);
    end.abort();
    return { failed, hasDelivered, held: this.#timesHeld > holds };
  }

  /** Runs a feed from the owner's forwarder, for as long as that is the best source. */
  async #forwardedFeed(owner: PeerName, source: PeerName): Promise<void> {
    const routes = this.#routes;
    const end = linkedAbort(this.#stop.signal);
    this.#open.set(end, source);
    const isOutdated = () => {
      routes.checkProgress(owner);
      return routes.forwarderOf(owner) !== source;
    };
    void abortWhen(isOutdated, this.#members.changes, end);
    const onCaughtUp = () => this.#onCaughtUp(owner, end);
    const onTooFarBehind = (origin: OriginKey, _source: PeerName, floor: number) => {
      routes.onGap(owner, origin, floor);
      end.abort();
    };
    const onUpdates = () => this.#members.seen(owner);
    await this.#runner.run({ source, scope: [owner], mayIdle: true, onCaughtUp, onUpdates, onTooFarBehind }, end);
    if (!end.signal.aborted) routes.onFailed(owner);
    this.#open.delete(end);
    end.abort();
  }

  #onCaughtUp(owner: PeerName, end: AbortController): void {
    if (end.signal.aborted) return;
    this.#caughtUp.add(owner);
    this.#members.changes.notify();
  }

  #hasBetterSource(owner: PeerName, source: PeerName): boolean {
    return (source !== owner && this.#isReachable(owner)) || this.#routes.forwarderOf(owner) !== null;
  }
}
