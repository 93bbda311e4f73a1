import { setMaxListeners } from 'node:events';
import type { NetworkAndClock } from '../../protocols/network.ts';
import { statusMaxIntervalMs } from '../../protocols/status/constants.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { type FailureCode, isFailure, type MurmurError } from '../../src/support/errors.ts';
import { linkedAbort } from '../../src/support/linked-abort.ts';
import { firstNotified, Timeout } from '../../src/support/notifier.ts';
import { sleep } from '../../src/system/clock.ts';
import { PeriodicTasks } from '../../src/system/periodic-tasks.ts';
import { type EventReporter, MAX_LISTED_SHARDS } from '../events/event-reporter.ts';
import type { Connector } from './connector.ts';
import type { Members } from './members.ts';

/** Exponential backoff for redialing a join address, whose peer may still be starting. */
const FIRST_RETRY_MS = 50;
const MAX_RETRY_MS = 500;
/**
 * Timeout for finding a first peer, and again for waiting until all planned peers have joined. It grows with the swarm
 * because peers on one machine start one after another: 64 peers took 280 s on two heavily loaded cores.
 */
const STARTUP_TIMEOUT_MS = 120_000;
const STARTUP_TIMEOUT_MS_PER_PEER = 4_000;
export function startupTimeoutMs(planned: number): number {
  return STARTUP_TIMEOUT_MS + STARTUP_TIMEOUT_MS_PER_PEER * planned;
}

/** Errors that dialing again cannot fix. */
const PERMANENT_FAILURES: readonly FailureCode[] = ['MANIFEST_MISMATCH', 'TENSORS_DIFFER', 'CONFIG_INVALID'];

/**
 * Once the last peer has joined, the others take this long to dial their neighbors and subscribe to them. Until then, parts
 * of the swarm would learn the same apart, and the sum of their updates would overshoot.
 */
const GOSSIP_SETTLING_MS = 5_000;
/** Interval between `waiting` events. */
export const WAITING_MS = 10_000;
/** After this long, a warning is reported for each peer that has joined but is not ready. */
const LATE_MS = 30_000;

export interface BootstrapComponents extends NetworkAndClock {
  readonly members: Members;
  readonly connector: Connector;
  readonly reporter: EventReporter;
  /** Whether the missing peers are known to be alive. No timeout applies while they are. */
  readonly arePeersStarting?: (() => boolean) | undefined;
  /** See `PeerConflicts.mayStart`. */
  readonly mayStart?: () => boolean;
  /** Reports whether this peer has caught up on another peer's updates. Null if no updates are exchanged. */
  readonly feeds: { isCaughtUp(owner: PeerName): boolean };
}

export interface BootstrapInit {
  /** Planned number of peers, including this one. */
  readonly planned: number;
  /** Returns this peer's shard, or null if none is assigned yet. */
  readonly shard: () => number | null;
  /** True for the gossip topology, in which peers can be members without a direct connection. */
  readonly byGossip: boolean;
  readonly signal: AbortSignal;
}

/** The startup sequence of a peer: connects to the swarm, then waits for the other peers to be ready. */
export class Bootstrap {
  readonly #components: BootstrapComponents;
  readonly #init: BootstrapInit;
  readonly #timeoutMs: number;
  /** Time at which another peer was first seen training. */
  #trainingMs: number | null = null;
  /** The most recent error from dialing a join address. */
  #failure: MurmurError | null = null;
  /** Peers that have already been reported as late. */
  readonly #late = new Set<PeerName>();

  constructor(components: BootstrapComponents, init: BootstrapInit) {
    this.#components = components;
    this.#init = init;
    this.#timeoutMs = startupTimeoutMs(init.planned);
    // The dial of each join address adds a listener, and Node warns about more than ten.
    setMaxListeners(0, init.signal);
  }

  /**
   * Dials all addresses until a peer with the same manifest is connected, whichever side dialed. Addresses that point
   * to this peer are ignored; if there are no others, this peer is the first in the swarm. Throws JOIN_FAILED on
   * timeout. Throws MANIFEST_MISMATCH, TENSORS_DIFFER and CONFIG_INVALID immediately.
   */
  async join(addresses: readonly string[]): Promise<void> {
    const { clock, members } = this.#components;
    const end = linkedAbort(this.#init.signal);
    using timeout = new Timeout(clock, this.#timeoutMs, this.#components.arePeersStarting);
    using _reporting = this.#startReporting();
    const reaching = addresses.map((address) => this.#reach(address, end.signal));
    const isMet = () => members.live().length > 0;
    const meeting = async () => {
      while (!end.signal.aborted && !timeout.hasElapsed && !isMet()) {
        await firstNotified([members.changes, timeout], end.signal);
      }
    };
    try {
      await Promise.race([meeting(), Promise.all(reaching)]);
      if (timeout.hasElapsed && !isMet() && this.#failure !== null) throw this.#failure;
    } finally {
      end.abort();
    }
  }

  /**
   * Waits until all planned peers are ready and their feeds are open, or until some peer is already training. In that
   * case, this peer is a late joiner and has to catch up first.
   *
   * @param ready called with true once the feeds from all known peers have caught up, or with false if the wait ends
   * first
   * @returns false if the wait timed out
   */
  async waitForPeers(ready: (caughtUp: boolean) => void): Promise<boolean> {
    const { clock, members, mayStart = () => true } = this.#components;
    const { signal } = this.#init;
    using timeout = new Timeout(clock, this.#timeoutMs, this.#components.arePeersStarting);
    using _reporting = this.#startReporting();
    // Add one abort listener up front instead of one per wait, because every status message ends a wait.
    const onAbort = () => timeout.notify();
    signal.addEventListener('abort', onAbort);
    const until = async (test: () => boolean) => {
      while (!signal.aborted && !timeout.hasElapsed && !(mayStart() && test()))
        await firstNotified([members.changes, timeout]);
    };
    try {
      await until(() => members.anyTrains() || this.#reachesAll());
      ready(this.#reachesAll());
      await until(() => this.#allMet());
    } finally {
      signal.removeEventListener('abort', onAbort);
    }
    return !timeout.hasElapsed;
  }

  /** Waits for the routes of a new gossip swarm to form, unless some peer trains already. */
  async waitForRoutes(): Promise<void> {
    const { clock, members } = this.#components;
    using settled = new Timeout(clock, GOSSIP_SETTLING_MS);
    while (!this.#init.signal.aborted && !settled.hasElapsed && !members.anyTrains())
      await firstNotified([members.changes, settled], this.#init.signal);
  }

  /** Dials an address until it leads to a peer of this run, or to this peer itself. */
  async #reach(address: string, signal: AbortSignal): Promise<void> {
    const { clock, network, connector } = this.#components;
    for (let retryMs = FIRST_RETRY_MS; !signal.aborted; retryMs = Math.min(2 * retryMs, MAX_RETRY_MS)) {
      try {
        // Pass the outer signal, so that a dial in progress still completes after another address has succeeded.
        const peer = await connector.dialer.reach(address, this.#init.signal);
        if (peer !== network.self) await connector.handshake(peer);
        return;
      } catch (error) {
        if (signal.aborted) return;
        if (!isFailure(error) || PERMANENT_FAILURES.includes(error.code)) throw error;
        this.#failure = error;
        await sleep(clock, retryMs, signal);
      }
    }
  }

  /** Emits periodic `waiting` events until the result is disposed. */
  #startReporting(): Disposable {
    const { clock } = this.#components;
    const startMs = clock.nowMs();
    const tasks = new PeriodicTasks(clock);
    tasks.after(WAITING_MS, () => tasks.every(WAITING_MS, () => this.#reportWaiting(clock.nowMs() - startMs)));
    return tasks;
  }

  /** Returns the first few shards that have no ready peer. */
  missingShards(): number[] {
    const live = this.#components.members.live();
    const ready = new Set(live.map(({ status }) => (status?.state === 'joining' ? null : status?.shard)));
    ready.add(this.#init.shard());
    const shards = Array.from({ length: this.#init.planned }, (_, shard) => shard);
    return shards.filter((shard) => !ready.has(shard)).slice(0, MAX_LISTED_SHARDS);
  }

  #reportWaiting(waitedMs: number): void {
    const { members, reporter } = this.#components;
    const live = members.live();
    reporter.emit({
      type: 'waiting',
      members: live.length + 1,
      planned: this.#init.planned,
      shards: this.missingShards(),
      waitedSeconds: waitedMs / 1000,
      patienceSeconds: this.#timeoutMs / 1000,
      ...(live.length === 0 && this.#failure !== null && { problem: this.#failure.message }),
    });
    if (waitedMs < LATE_MS) return;
    for (const member of live) {
      if (member.status?.state !== 'joining' || this.#late.has(member.name)) continue;
      this.#late.add(member.name);
      reporter.late(member, 'has joined but is not ready yet');
    }
  }

  #allMet(): boolean {
    const { clock, members } = this.#components;
    const areAll = members.contributing() >= this.#init.planned;
    if (members.anyTrains()) {
      this.#trainingMs ??= clock.nowMs();
      // Wait until every peer has had time to send a status. Otherwise, steps would be scaled for too small a swarm.
      return (
        !this.#init.byGossip || areAll || clock.nowMs() - this.#trainingMs >= statusMaxIntervalMs(this.#init.planned)
      );
    }
    return areAll && this.#reachesAll();
  }

  #reachesAll(): boolean {
    const { members, feeds } = this.#components;
    return members.everyLive(({ name }) => feeds.isCaughtUp(name));
  }
}
