import type { NetworkAndClock } from '../../protocols/network.ts';
import { maxSnapshotBytes } from '../../protocols/snapshot/constants.ts';
import {
  type FetchedSnapshot,
  fetchSnapshot,
  type SnapshotFetchInit,
  type SnapshotHeader,
} from '../../protocols/snapshot/snapshot-fetch.ts';
import type { Identity } from '../../src/sum/identity.ts';
import type { OriginKey, PeerName } from '../../src/sum/origin.ts';
import type { UpdateLog } from '../../src/sum/update-log.ts';
import { VersionVector } from '../../src/sum/version-vector.ts';
import { isFailure, type MurmurError } from '../../src/support/errors.ts';
import { firstNotified, Notifier, Timeout } from '../../src/support/notifier.ts';
import { sleep } from '../../src/system/clock.ts';
import type { AccumulatorHost } from '../accumulator/accumulator-host.ts';
import type { Drift } from '../accumulator/update-frames.ts';
import type { EventReporter } from '../events/event-reporter.ts';
import type { Feeds } from '../feeds/feeds.ts';
import type { Inbox } from '../feeds/inbox.ts';
import { whileLive } from '../membership/failure-detector.ts';
import { byCapacity } from '../membership/member.ts';
import type { Members } from '../membership/members.ts';
import type { SwarmClock } from '../progress/swarm-clock.ts';
import { type AdoptionPlan, adoptionOf, countsOf, droppedUpdates, mayAdopt, planAdoption } from './adoption.ts';
import { LogGaps } from './log-gaps.ts';
import type { SplitBases } from './split-bases.ts';

/**
 * How long a training peer waits before requesting a snapshot. In that time, another log may fill the gap, or a source
 * that has just come back may catch up.
 */
export const SNAPSHOT_DELAY_MS = 2_000;
/**
 * The timeout for catching up before the first round. It restarts with every piece of a snapshot that arrives. After
 * it, the peer trains with the updates that it has.
 */
export const CATCH_UP_TIMEOUT_MS = 120_000;
/** The delay before retrying after a snapshot request that made no progress. */
export const SNAPSHOT_RETRY_MS = 3_000;
/** During shutdown, both delays are divided by this, so that several requests fit within the drain timeout. */
const SHUTDOWN_SPEEDUP = 4;

export interface CatchUpComponents extends NetworkAndClock {
  readonly accumulator: Pick<AccumulatorHost, 'adopt'>;
  /** Provides the storage for a downloaded snapshot. Defaults to memory. */
  readonly allocate?: SnapshotFetchInit['allocate'];
  readonly identity: Identity;
  readonly members: Members;
  readonly inbox: Inbox;
  readonly log: UpdateLog;
  readonly feeds: Feeds;
  /** Omitted if the strategy does not merge the sides of a split. */
  readonly bases?: SplitBases | undefined;
  readonly swarm: SwarmClock;
  readonly reporter: EventReporter;
}

export interface CatchUpInit {
  readonly parameters: number;
  /** Called for each entry of a snapshot's version vector. The origin's peer may have left before this one joined. */
  readonly onMentioned: (origin: OriginKey, sequence: number) => void;
  readonly onInvalid: (peer: PeerName, problem: string) => void;
  /** Called after an adoption has changed the version vector and the log, so that subscribers can be updated. */
  readonly onMoved: () => void;
}

interface Fetched {
  readonly accumulator: FetchedSnapshot;
  readonly source: PeerName;
  readonly startMs: number;
}

/**
 * Catches up with the swarm by downloading a snapshot if the update logs are not enough. This happens to a peer that
 * joins late or restarts, and after a network partition that outlasts the logs. Snapshots are downloaded in the
 * background and adopted between rounds. See peer/catch-up/README.md.
 */
export class CatchUp {
  readonly #components: CatchUpComponents;
  readonly #init: CatchUpInit;
  readonly #logGaps: LogGaps;
  readonly #wake = new Notifier();
  readonly #stop = new AbortController();
  /** Notified when a snapshot request or an adoption finishes, and on stop. */
  readonly changes = new Notifier();
  /** Set while catching up before the first round. `isEmpty` is true if the peer had no updates when catch-up began. */
  #joining: { readonly isEmpty: boolean } | null = null;
  /** Whether nothing had been published when the feeds first caught up. If so, no snapshot is needed to join. */
  #isFromStart = false;
  /** The version vector to reach before the first round, taken from a peer that was already training. */
  #goal: { readonly vector: VersionVector; readonly source: PeerName } | null = null;
  #fetched: Fetched | null = null;
  /** The error that kept a snapshot from being stored. Retrying would download the same part of it forever. */
  #diskError: MurmurError | null = null;
  #onDownloadProgress = () => {};
  /** The number of pieces of snapshots that have arrived. */
  downloadedPieces = 0;
  #damaged = false;
  /** The divisor applied to delays. */
  #speedup = 1;
  #task: Promise<void> = Promise.resolve();

  constructor(components: CatchUpComponents, init: CatchUpInit) {
    this.#components = components;
    this.#init = init;
    this.#logGaps = new LogGaps(components.clock);
  }

  start(): void {
    this.#task = this.#requestLoop();
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    this.changes.notify();
    await this.#task;
  }

  /** Called when the feeds first catch up. If they delivered nothing, the run is only just starting. */
  onFeedsCaughtUp(): void {
    this.#isFromStart = this.#components.inbox.arrived.isEmpty();
  }

  /** Called if the swarm turns out to be running. A restarted first peer's feeds catch up before it has met anybody. */
  onJoinedLate(): void {
    this.#isFromStart = false;
  }

  /** Records a gap in the log of `source`, and returns whether it is the first. See `LogGaps.add`. */
  tooFarBehind(origin: OriginKey, source: PeerName, floor: number): boolean {
    this.#wake.notify();
    return this.#logGaps.add(source, origin, floor);
  }

  /** Requests a snapshot regardless of this peer's version vector, because its shared sum is corrupt. */
  heal(): void {
    this.#damaged = true;
    this.#wake.notify();
  }

  /** Shortens the delays while the peer is shutting down. */
  setShuttingDown(isLeaving: boolean): void {
    this.#speedup = isLeaving ? SHUTDOWN_SPEEDUP : 1;
  }

  /**
   * Whether this peer is cut off from the updates of a peer that is still publishing. Training on such stale weights
   * would repeat or undo the swarm's progress. The condition times out without a notification, so callers must check it
   * again after each status message.
   */
  get isStale(): boolean {
    this.#dropOld();
    return this.#logGaps.areGrowing(this.#components.members);
  }

  /** Whether a downloaded snapshot is waiting to be adopted, or `adopt` has an error to throw. */
  get ready(): boolean {
    return this.#fetched !== null || this.#diskError !== null;
  }

  /**
   * Waits before the first round until this peer has the updates of the others, so that it does not train on stale
   * weights.
   *
   * @param absorb Applies the received updates, and adopts a downloaded snapshot.
   * @returns False if the wait timed out.
   */
  async reachSwarm(absorb: () => Promise<void>, signal: AbortSignal): Promise<boolean> {
    const { clock, inbox, members } = this.#components;
    using timeout = new Timeout(clock, CATCH_UP_TIMEOUT_MS);
    this.#onDownloadProgress = () => timeout.restart();
    this.#joining = { isEmpty: inbox.taken.isEmpty() };
    this.#wake.notify();
    try {
      while (!signal.aborted && !timeout.hasElapsed && !this.#isCaughtUp()) {
        if (this.ready || inbox.waiting > 0) await absorb();
        else await firstNotified([this.changes, inbox.arrivals, members.changes, timeout], signal);
      }
    } finally {
      this.#onDownloadProgress = () => {};
      this.#joining = null;
    }
    return !timeout.hasElapsed;
  }

  /**
   * Adopts the downloaded snapshot, unless `mayAdopt` no longer allows it. Call it between rounds if `ready` is true.
   * Throws STATE_UNUSABLE if the snapshot could not be stored.
   */
  async adopt(): Promise<readonly Drift[]> {
    if (this.#diskError !== null) throw this.#diskError;
    const { identity, inbox, log, feeds } = this.#components;
    const fetched = this.#fetched!;
    const { source, accumulator } = fetched;
    const plan = planAdoption({ origin: identity.origin, arrived: inbox.arrived, log }, accumulator.vector);
    if (!this.#damaged && !mayAdopt(plan, inbox.arrived, accumulator.vector)) return this.#done([]);
    // Hold the feeds, so that no update arrives that the plan does not cover.
    const release = feeds.hold();
    try {
      return this.#done(await this.#takeOver(fetched, plan));
    } catch (error) {
      if (!isFailure(error, 'MESSAGE_INVALID')) throw error;
      this.#init.onInvalid(source, error.message);
      this.#forget(source);
      return this.#done([]);
    } finally {
      release();
    }
  }

  async #takeOver({ accumulator: snapshot, source, startMs }: Fetched, plan: AdoptionPlan): Promise<readonly Drift[]> {
    const { identity, inbox, feeds, accumulator, clock, reporter, bases } = this.#components;
    // Other peers ignore a status whose version vector has gone backward, unless it comes from a new origin.
    const next = droppedUpdates(plan) > 0 ? identity.drawOrigin() : null;
    const mayMerge = plan.ownDropped + plan.formerDropped > 0 && !this.#damaged && bases !== undefined;
    const base = mayMerge ? bases.nearest(new VersionVector(snapshot.vector), droppedUpdates(plan)) : null;
    const drifts = await accumulator.adopt(adoptionOf(snapshot, plan, next, base));
    inbox.rebase(plan.vector);
    this.#init.onMoved();
    this.#logGaps.clear();
    this.#damaged = false;
    if (next !== null) {
      bases?.clear();
      identity.become(next);
      // Another peer may still have the updates that were dropped.
      feeds.follow(identity.peer);
    }
    const seconds = (clock.nowMs() - startMs) / 1000;
    reporter.emit({
      type: 'adopted',
      source,
      bytes: snapshot.snapshotBytes,
      seconds,
      ...countsOf(plan, base !== null),
    });
    return drifts;
  }

  #done(drifts: readonly Drift[]): readonly Drift[] {
    this.#fetched = null;
    this.changes.notify();
    return drifts;
  }

  #isCaughtUp(): boolean {
    const { members, feeds, inbox } = this.#components;
    if (this.ready) return false;
    this.#dropOld();
    if (!this.#logGaps.own().next().done) return false;
    // A training peer's status message can arrive before there is a connection to that peer.
    const isBehind = this.#goal === null || !inbox.arrived.covers(this.#goal.vector);
    if (!this.#isFromStart && isBehind && members.trainers().length > 0) return false;
    return members.everyLive(({ name }) => feeds.isCaughtUp(name));
  }

  /** Requests snapshots for as long as one is needed, from one source after another, beginning with the fastest. */
  async #requestLoop(): Promise<void> {
    const { clock, members } = this.#components;
    const { signal } = this.#stop;
    const pause = (ms: number) => sleep(clock, ms / this.#speedup, signal);
    for (let turn = 0; !signal.aborted;) {
      const source = this.ready ? null : this.#nextSource(turn);
      if (source === null) {
        turn = 0;
        const lacks = this.#damaged || this.#joining !== null || this.#logGaps.sources().length > 0;
        // Every status message notifies `members.changes`, so wait on it only if a snapshot is needed.
        await firstNotified([this.#wake, this.changes, lacks ? members.changes : null], signal);
        continue;
      }
      if (this.#joining === null && !this.#damaged && !this.isStale) await pause(SNAPSHOT_DELAY_MS);
      if (!signal.aborted && !(await this.#request(source))) await pause(SNAPSHOT_RETRY_MS);
      turn++;
    }
  }

  #nextSource(turn: number): PeerName | null {
    const { network, members } = this.#components;
    this.#dropOld();
    const trainers = members
      .trainers()
      .filter(({ name }) => network.connected.has(name))
      .sort(byCapacity);
    const lacksAny = this.#damaged || (this.#joining !== null && this.#goal === null && !this.#isFromStart);
    if (lacksAny && trainers.length > 0) return trainers[turn % trainers.length]!.name;
    const marked = this.#logGaps.sources().filter((name) => members.isLive(name) && network.connected.has(name));
    marked.sort((a, b) => byCapacity(members.get(a)!, members.get(b)!));
    return marked.length > 0 ? marked[turn % marked.length]! : null;
  }

  /** Removes obsolete gaps. Also removes the goal if its source has died, because it may no longer be reachable. */
  #dropOld(): void {
    const { members, inbox } = this.#components;
    this.#logGaps.drop(inbox.arrived, (source) => members.isLive(source));
    if (this.#goal !== null && !members.isLive(this.#goal.source)) this.#goal = null;
  }

  /** Discards the gaps and the goal that came from a source that sent an invalid snapshot. */
  #forget(source: PeerName): void {
    this.#logGaps.delete(source);
    if (this.#goal?.source === source) this.#goal = null;
  }

  /** Requests a snapshot from `source`. Returns true if one was downloaded or the source no longer has a gap. */
  async #request(source: PeerName): Promise<boolean> {
    const { network, clock, members, allocate, reporter } = this.#components;
    const startMs = clock.nowMs();
    const end = whileLive(members, source, this.#stop.signal);
    const wants = (head: SnapshotHeader) => this.#wants(head, source);
    const limits = { maxSnapshotBytes: maxSnapshotBytes(this.#init.parameters), signal: end.signal };
    const transfer = { direction: 'download', content: 'snapshot', member: members.get(source)! } as const;
    const onProgress = (bytes: number, totalBytes: number) => {
      reporter.transferred(transfer, bytes, totalBytes);
      this.downloadedPieces++;
      this.#onDownloadProgress();
    };
    try {
      const accumulator = await fetchSnapshot({ network, clock }, { source, wants, allocate, onProgress, ...limits });
      if (accumulator !== null) {
        this.#fetched = { accumulator, source, startMs };
        this.#components.inbox.arrivals.notify();
      }
      return accumulator !== null || !this.#logGaps.has(source);
    } catch (error) {
      if (!isFailure(error)) throw error;
      if (error.code === 'MESSAGE_INVALID') this.#init.onInvalid(source, error.message);
      if (error.code === 'STATE_UNUSABLE') {
        this.#diskError = error;
        this.#components.inbox.arrivals.notify();
      }
      if (this.#goal?.source === source) this.#goal = null;
      return false;
    } finally {
      end.abort();
      this.changes.notify();
    }
  }

  /** Records the contents of a snapshot header, and returns whether to download the snapshot. */
  #wants(head: SnapshotHeader, source: PeerName): boolean {
    const { identity, inbox, log, swarm, reporter } = this.#components;
    const { vector, snapshotBytes } = head;
    swarm.recordSnapshotHeader(head, identity.peer);
    for (const entry of vector) this.#init.onMentioned(...entry);
    const theirs = new VersionVector(vector);
    if (this.#joining !== null) this.#goal = { vector: theirs, source };
    if (!this.#logGaps.isIn(source, theirs, inbox.arrived)) {
      // If the source's cached snapshot predates the gap, keep the gap so that the request is retried.
      if (!this.#logGaps.isOlder(source, theirs)) this.#logGaps.delete(source);
      if (!this.#joining?.isEmpty && !this.#damaged) return false;
    }
    const plan = planAdoption({ origin: identity.origin, arrived: inbox.arrived, log }, vector);
    const adopts = this.#damaged || mayAdopt(plan, inbox.arrived, vector);
    this.#logGaps.settle(source, !adopts);
    if (adopts) reporter.emit({ type: 'transferring', source, bytes: snapshotBytes });
    return adopts;
  }
}
