import pLimit from 'p-limit';
import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { firstNotified, Notifier, Timeout } from '../../src/support/notifier.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { AccumulatorHost } from '../accumulator/accumulator-host.ts';
import type { Member } from '../membership/member.ts';
import type { SiteAbsences } from '../membership/site-absences.ts';
import { SKEWED_LABELS } from '../planner/label-skew.ts';
import type { PlannedRound, RoundPlanner } from '../planner/round-planner.ts';
import type { TrainedRound } from '../progress/counters.ts';
import type { Checkpointer } from './checkpointer.ts';
import type { SwarmNode } from './swarm-node.ts';
import { maxBacklogOf, RECHECK_MS, type Uplink } from './uplink.ts';

/** A synchronous round waits only for peers that are at most this many rounds behind. */
const AWAITED_ROUNDS = 2;
/** Deliveries that take longer pause a learner even if only two are in flight. */
const LONG_QUEUE_MS = 250;
/** After waiting this long for a slow peer, the driver warns about it. */
const LATE_MS = 10_000;

export interface RoundDriverComponents {
  readonly node: SwarmNode;
  readonly clock: Clock;
  readonly host: AccumulatorHost;
  readonly planner: RoundPlanner;
  readonly uplink: Uplink;
  readonly checkpoints: Checkpointer;
  readonly absences: SiteAbsences;
}

/** The state of the swarm at the start of a round. */
export interface RoundConditions {
  /** The number of contributing peers, including this one. */
  readonly members: number;
  /** The peers that were expelled since the last round. */
  readonly expelled: readonly PeerName[];
}

/** What a client publishes between its rounds. */
export interface BackgroundWork {
  readonly isIdle: boolean;
  /** Notified when there is new work. */
  readonly added: Notifier;
  /** Starts to publish an update. Returns null if none is due or allowed now. */
  publishNext(): Promise<void> | null;
}

/** What else holds up a client's next round, and when it no longer cares. */
export interface WaitOptions {
  readonly isBlocked: () => boolean;
  readonly isOver: () => boolean;
  readonly signal: AbortSignal;
}

/** Drives the rounds of every kind of peer. A client calls `begin`, takes the planned steps, calls `end`, and then `wait`. */
export class RoundDriver {
  /** Notified after updates have been applied, and after each update that is published in the background. */
  readonly changes = new Notifier();
  readonly #components: RoundDriverComponents;
  readonly #config: SwarmConfig;
  /** Held while the shared sum and the inbox must agree. */
  readonly #mutex = pLimit(1);
  /** Set once `run` has been called. */
  #background: AbortController | null = null;
  #work: BackgroundWork | null = null;
  /** The plans of the round that is being trained, and of the one before it. */
  #plan: PlannedRound;
  #endedPlan: PlannedRound;
  #beganMs = 0;
  #waitedMs = 0;
  /** The rounds that have ended with a merge in the residual. */
  #mergeRounds = 0;
  /** Until then, the background work knows nothing of a merge that came with the checkpoint. */
  #hasJoined = false;
  /** Slow peers that have already been reported. */
  readonly #late = new Set<PeerName>();

  constructor(components: RoundDriverComponents, config: SwarmConfig) {
    this.#components = components;
    this.#config = config;
    this.#plan = { localSteps: 1, partitions: config.exchange.partitions, density: 1, waits: false, passRounds: 1 };
    this.#endedPlan = this.#plan;
  }

  /** The plan of the current round. */
  get plan(): PlannedRound {
    return this.#plan;
  }

  /** Whether `stop` has ended the background exchange. */
  get isStopped(): boolean {
    return this.#background?.signal.aborted ?? false;
  }

  /** Whether any received update or snapshot has not been applied yet. */
  get hasUnapplied(): boolean {
    const { inbox, catchUp } = this.#components.node.exchange;
    return inbox.waiting > 0 || catchUp.ready;
  }

  /** Whether the background exchange has something to publish. */
  get hasWork(): boolean {
    return !this.isStopped && this.#work?.isIdle === false;
  }

  /** Call once the peer has caught up with the swarm. */
  onJoined(): void {
    const { host, node } = this.#components;
    host.resumeMerge(node.members.live().length === 0);
    this.#hasJoined = true;
  }

  /** Plans the next round. */
  begin(): RoundConditions {
    const { node, clock, planner } = this.#components;
    const expelled = node.exchange.expulsions?.decide() ?? [];
    this.#plan = planner.plan(node.metrics.swarm.samples());
    this.#beganMs = clock.nowMs();
    return { members: node.split.contributing(), expelled };
  }

  /** Records the steps of the current round. */
  end(round: TrainedRound): void {
    const { node, clock, planner, absences } = this.#components;
    const { swarm, delays, counters } = node.metrics;
    const { localSteps, computeMs } = round;
    if (round.discarded !== undefined) node.reporter.discarded(node.shard.number, round.discarded);
    delays.round(clock.nowMs() - this.#beganMs);
    counters.round(round, clock.nowMs());
    swarm.trained(round.samples);
    absences.advance(localSteps, round.skew, round.disagreedAtFirst);
    if (!planner.isPinned) node.metrics.bottleneck.round(planner.limit);
    planner.isSkewed = (round.skew ?? 0) >= SKEWED_LABELS;
    planner.recordSteps(computeMs / localSteps, round.pausedMs ?? 0);
    planner.recordWait(this.#plan.waits ? this.#waitedMs / Math.max(1, computeMs) : null);
    this.#waitedMs = 0;
    this.#endedPlan = this.#plan;
    // A pinned plan publishes a merge in one pass.
    this.#mergeRounds = this.#components.host.accumulator.holdsMerge ? this.#mergeRounds + 1 : 0;
    if (planner.isPinned && this.#mergeRounds >= this.#plan.partitions) this.#endMerge();
  }

  /** Runs a task that publishes, while nothing else changes the shared sum. Its time counts as coding. */
  exclusively<T>(task: () => Promise<T>): Promise<T> {
    const { clock, host } = this.#components;
    return this.#mutex(async () => {
      const startMs = clock.nowMs();
      const result = await host.mutex(task);
      this.coded(clock.nowMs() - startMs);
      return result;
    });
  }

  /** Records time that was spent on encoding, decoding or applying updates. */
  coded(ms: number): void {
    this.#components.node.metrics.counters.codecMs += ms;
  }

  /** Records the time that a client took to upload and download one of a pass's `passRounds` partitions. */
  copied(ms: number, passRounds: number): void {
    this.coded(ms);
    this.#components.planner.streamCosts.copied(ms, 1 / passRounds);
  }

  /**
   * Waits between two rounds, applies updates meanwhile, and returns the time that it took. If the plan says so, it waits
   * briefly for the other peers' updates of the last round.
   *
   * @param bound If set, it also enforces the staleness bound: it waits while a live subscriber has too many
   *   unacknowledged updates, and while this peer is too far behind another.
   */
  async wait(bound?: WaitOptions): Promise<number> {
    const { node, clock, planner, uplink } = this.#components;
    const { inbox, source, catchUp } = node.exchange;
    const startMs = clock.nowMs();
    using patience = this.#endedPlan.waits ? new Timeout(clock, this.#endedPlan.localSteps * planner.stepMs) : null;
    const isPatient = () => patience?.hasElapsed === false && this.#expectsUpdates();
    const isHeld = () => bound !== undefined && (bound.isBlocked() || uplink.backlog() > this.#maxBacklog);
    // Acknowledge before waiting. Otherwise two peers could wait for each other's acknowledgments.
    if (isHeld()) inbox.acknowledge();
    using late = new Timeout(clock, LATE_MS);
    const changes = [inbox.arrivals, source.progress, node.members.changes, catchUp.changes, this.changes, late];
    while ((isHeld() || isPatient() || (bound !== undefined && catchUp.isStale)) && !bound?.isOver()) {
      if (late.hasElapsed && bound !== undefined) this.#warnOfSlowPeers();
      if (planner.isPinned && this.hasUnapplied) await this.absorb();
      else await firstNotified([...changes, patience], bound?.signal);
    }
    this.#waitedMs += clock.nowMs() - startMs;
    return clock.nowMs() - startMs;
  }

  /** Applies received updates, and publishes the client's `work`, until `stop` is called. Throws TRAINING_DIVERGED. */
  async run(work: BackgroundWork): Promise<void> {
    const { node, clock } = this.#components;
    const { inbox, source } = node.exchange;
    this.#background = new AbortController();
    this.#work = work;
    const { signal } = this.#background;
    while (!signal.aborted) {
      if (work.isIdle && this.#hasJoined) this.#endMerge();
      const publishing = work.publishNext();
      if (publishing !== null) {
        await publishing;
        this.changes.notify();
      } else if (this.hasUnapplied) await this.absorb();
      else {
        using recheck = work.isIdle ? null : new Timeout(clock, RECHECK_MS);
        await firstNotified([work.added, inbox.arrivals, source.progress, recheck], signal);
      }
    }
  }

  stop(): void {
    this.#background?.abort();
  }

  /**
   * Applies the downloaded snapshot, if there is one, and then the received updates.
   *
   * @param acknowledges Whether to acknowledge them at once. Otherwise the feeds do so after every few updates.
   */
  async absorb(acknowledges = true): Promise<void> {
    const { node, clock, host, checkpoints } = this.#components;
    const { exchange, reporter, identity, metrics } = node;
    await this.#mutex(async () => {
      const { origin } = identity;
      if (exchange.catchUp.ready) reporter.drifted(await exchange.catchUp.adopt());
      // The last checkpoint's shared sum has updates that will now be published again, so a resume would add them twice.
      if (identity.origin !== origin) await checkpoints.saveNow();
      const nowMs = clock.nowMs();
      const arrived = exchange.inbox.take((times) => metrics.delays.applied(times, nowMs));
      if (acknowledges) exchange.inbox.acknowledge();
      reporter.drifted(await host.absorb(arrived));
    });
    this.changes.notify();
  }

  #endMerge(): void {
    const { host, checkpoints } = this.#components;
    if (host.accumulator.holdsMerge) checkpoints.saveSoon();
    host.accumulator.holdsMerge = false;
  }

  /** The most updates that a live subscriber may leave unacknowledged. */
  get #maxBacklog(): number {
    const { partitions, passRounds } = this.#plan;
    const { isPinned, link } = this.#components.planner;
    if (isPinned) return this.#config.exchange.staleness - 1;
    // Behind a short queue, a whole round is only skipped, and training goes on as in a stream.
    return maxBacklogOf(
      partitions,
      link.latencyMs + link.queuedMs > LONG_QUEUE_MS ? passRounds : Math.max(2, passRounds),
    );
  }

  /** Whether an update of the last round is still on its way, from another peer or through the background task. */
  #expectsUpdates(): boolean {
    const { members, metrics } = this.#components.node;
    const { own } = metrics.swarm;
    const awaited = AWAITED_ROUNDS * this.#endedPlan.localSteps * this.#config.batchSize;
    const isDue = ({ status, samples }: Member) =>
      (status?.state === 'ready' || status?.state === 'training') && samples < own && samples >= own - awaited;
    return members.live().some(isDue) || this.hasUnapplied || this.hasWork;
  }

  /** Warns once about each peer that is blocking this round. */
  #warnOfSlowPeers(): void {
    const { members, reporter } = this.#components.node;
    for (const member of members.live()) {
      const backlog = this.#components.uplink.backlog((peer) => peer === member.name && members.isAwaited(peer));
      if (this.#late.has(member.name) || backlog <= this.#maxBacklog) continue;
      this.#late.add(member.name);
      const problem = `has not yet applied ${backlog} updates from this peer, so training is paused`;
      reporter.late(member, `${problem}; check whether that machine or its link is overloaded`);
    }
  }
}
