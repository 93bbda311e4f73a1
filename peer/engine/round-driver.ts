import type { Range } from '../../src/sum/delta.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { Mutex } from '../../src/support/mutex.ts';
import { firstNotified, Notifier, Timeout, waitUntil } from '../../src/support/notifier.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';
import type { Member } from '../membership/member.ts';
import type { PlannedRound } from '../planner/round-planner.ts';
import type { ArrivedFrame, RoundConditions, TrainedRound } from '../replica/replica-host.ts';
import { SKEWED_LABELS } from '../strategies/lookahead.ts';
import type { Checkpointer } from './checkpointer.ts';
import type { RoundPublisherComponents } from './round-publisher.ts';
import { maxBacklogOf, RoundPublisher } from './round-publisher.ts';

/** The interval at which a round that is held back checks its allowance again. */
const RECHECK_MS = 250;
/** A synchronous round waits only for peers that are at most this many rounds behind. */
const AWAITED_ROUNDS = 2;
/** Deliveries that take longer pause a learner even if only two are in flight. */
const LONG_QUEUE_MS = 250;
/** After waiting this long for a slow peer, the driver warns about it. */
const LATE_MS = 10_000;

export interface RoundDriverComponents extends Omit<RoundPublisherComponents, 'mutex' | 'betweenPartitions'> {
  readonly checkpoints: Checkpointer;
  /** Awaited between two updates that are coded in the background. */
  readonly pause: () => Promise<void>;
}

/** What else holds up a client's next round, and when it no longer cares. */
export interface WaitOptions {
  readonly isBlocked: () => boolean;
  readonly isOver: () => boolean;
  readonly signal: AbortSignal;
}

/**
 * Drives the rounds of every kind of peer. A client calls `begin`, takes the planned steps, calls `end`, and then `wait`.
 * The replica either publishes the steps with the round, or leaves them for `stream`.
 */
export class RoundDriver {
  /** Notified after updates have been applied, and after each round that is published in the background. */
  readonly changes = new Notifier();
  readonly #components: RoundDriverComponents;
  readonly #config: SwarmConfig;
  readonly #publisher: RoundPublisher;
  readonly #mutex = new Mutex();
  readonly #wake = new Notifier();
  /** Set while `run` is active. */
  #background: AbortController | null = null;
  /** The plans of the round that is being trained, and of the one before it. */
  #plan: PlannedRound;
  #endedPlan: PlannedRound;
  #beganMs = 0;
  #waitedMs = 0;
  /** Slow peers that have already been reported. */
  readonly #late = new Set<PeerName>();

  constructor(components: RoundDriverComponents, config: SwarmConfig) {
    const betweenPartitions = async () => {
      await components.pause();
      if (this.hasUnapplied) await this.absorb();
      return !this.isStopped;
    };
    this.#components = components;
    this.#config = config;
    this.#publisher = new RoundPublisher({ ...components, mutex: this.#mutex, betweenPartitions }, config);
    this.#plan = { localSteps: 1, partitions: config.exchange.partitions, density: 1, waits: false, passRounds: 1 };
    this.#endedPlan = this.#plan;
  }

  /** The plan of the current round. */
  get plan(): PlannedRound {
    return this.#plan;
  }

  /** See `RoundPublisher.isStalled`. */
  get isStalled(): boolean {
    return this.#publisher.isStalled(this.#plan.partitions, this.#plan.passRounds);
  }

  /** Whether `stop` has ended the background exchange. */
  get isStopped(): boolean {
    return this.#background?.signal.aborted ?? false;
  }

  /** Whether there is nothing left to publish. */
  get isIdle(): boolean {
    return this.#publisher.isIdle;
  }

  /** Whether any received update or snapshot has not been applied yet. */
  get hasUnapplied(): boolean {
    const { inbox, catchUp } = this.#components.node.exchange;
    return inbox.waiting > 0 || catchUp.ready;
  }

  /** Plans the next round. */
  begin(): RoundConditions {
    const { node, clock, planner } = this.#components;
    const { swarm } = node.metrics;
    const expelled = node.exchange.expulsions?.decide();
    this.#plan = planner.plan(swarm.samples());
    this.#beganMs = clock.nowMs();
    return { ...this.#conditions(), ...(expelled && { expelled }) };
  }

  /** Records the steps of the current round, and sends their update if it has one. */
  end(round: TrainedRound): void {
    const { node, clock, planner } = this.#components;
    const { swarm, delays, counters } = node.metrics;
    const { published, localSteps, computeMs } = round;
    if (round.harmful !== undefined) node.exchange.expulsions?.accuse(round.harmful);
    if (round.discarded !== undefined) node.reporter.discarded(node.shard.number, round.discarded);
    node.reporter.drifted(round.drifts);
    delays.round(clock.nowMs() - this.#beganMs);
    counters.round(round, clock.nowMs());
    swarm.trained(round.samples);
    if (!planner.isPinned) node.metrics.bottleneck.round(planner.limit);
    planner.isSkewed = (round.skew ?? 0) >= SKEWED_LABELS;
    planner.recordSteps(computeMs / localSteps, round.pausedMs ?? 0);
    planner.recordWait(this.#plan.waits ? this.#waitedMs / Math.max(1, computeMs) : null);
    this.#waitedMs = 0;
    this.#endedPlan = this.#plan;
    this.#publisher.work.addSteps();
    if (published !== undefined) this.#publisher.sendRound(published);
  }

  /**
   * Publishes the partition of a streamed round, after `end`. An earlier plan may have chosen the number of partitions.
   * Returns the time that the encoding took. Throws TRAINING_DIVERGED.
   */
  async stream({ index, count }: { readonly index: number; readonly count: number }): Promise<number> {
    const { rate, passRounds } = this.#plan;
    const encodingMs = await this.#publisher.stream(
      this.#conditions(),
      index,
      count,
      rate! * Math.min(count, passRounds),
    );
    // An update may have been clipped.
    if (!this.isIdle) this.#wake.notify();
    return encodingMs;
  }

  /** Records time that the client has spent on decoding or applying updates. */
  coded(ms: number): void {
    this.#publisher.coded(ms);
  }

  /**
   * Waits between two rounds, applies updates meanwhile, and returns the time that it took. If the plan says so, it waits
   * briefly for the other peers' updates of the last round.
   *
   * @param bound If set, it also enforces the staleness bound: it waits while a live subscriber has too many
   *   unacknowledged updates, and while this peer is too far behind another.
   */
  async wait(bound?: WaitOptions): Promise<number> {
    const { node, clock, planner } = this.#components;
    const { inbox, source, catchUp } = node.exchange;
    const startMs = clock.nowMs();
    const patience = this.#endedPlan.waits ? [new Timeout(clock, this.#endedPlan.localSteps * planner.stepMs)] : [];
    const isPatient = () => patience[0]?.hasElapsed === false && this.#expectsUpdates();
    const isHeld = () => bound !== undefined && (bound.isBlocked() || this.#publisher.backlog() > this.#maxBacklog);
    // Acknowledge before waiting. Otherwise two peers could wait for each other's acknowledgments.
    if (isHeld()) inbox.acknowledge();
    const late = new Timeout(clock, LATE_MS);
    const changes = [inbox.arrivals, source.progress, node.members.changes, catchUp.changes, this.changes, late];
    while ((isHeld() || isPatient() || (bound !== undefined && catchUp.isStale)) && !bound?.isOver()) {
      if (late.hasElapsed && bound !== undefined) this.#warnOfSlowPeers();
      if (planner.isPinned && this.hasUnapplied) await this.absorb();
      else await firstNotified([...changes, ...patience], bound?.signal);
    }
    for (const timeout of [late, ...patience]) timeout.cancel();
    this.#waitedMs += clock.nowMs() - startMs;
    return clock.nowMs() - startMs;
  }

  /** Publishes and applies updates in the background until `stop` is called. Throws TRAINING_DIVERGED. */
  run(): Promise<void> {
    this.#background = new AbortController();
    return this.#exchange(this.#background.signal);
  }

  stop(): void {
    this.#background?.abort();
  }

  /** Records that a range of the residual holds a jump, which must be published in full before the peer finishes. */
  addJump(range: Range): void {
    this.#publisher.work.addJump(range);
  }

  /** Whether a range of the residual holds a jump that has not been published yet. */
  hasJump(range: Range): boolean {
    return this.#publisher.work.hasJump(range);
  }

  /**
   * Publishes pending jumps, and the whole residual if the peer is alone, until `signal` aborts. A pinned plan publishes
   * nothing after its last round.
   */
  async close(signal: AbortSignal): Promise<void> {
    if (this.#components.planner.isPinned) return;
    this.#publisher.work.close(this.#components.node.members.live().length === 0);
    this.#wake.notify();
    await waitUntil(() => this.isIdle, this.changes, signal);
  }

  /** Waits until the budget allows another update, and at most this many are still in flight. */
  async awaitRoom(inFlight: number, signal: AbortSignal): Promise<void> {
    const { node, clock, allowance } = this.#components;
    while (!signal.aborted && !this.isStopped && !this.#publisher.hasRoom(inFlight)) {
      const recheck = new Timeout(clock, Math.min(RECHECK_MS, allowance.refillMs ?? RECHECK_MS));
      await firstNotified([node.exchange.source.progress, recheck], signal);
      recheck.cancel();
    }
  }

  /** Publishes a partition at this rate, outside of any round. Returns the size of the update. See `ExchangeSetting.isStreamed`. */
  publishAt(partition: number, rate: number, isStreamed = false): Promise<number> {
    return this.#publisher.publishAt(
      { ...this.#conditions(), setting: { ...this.#plan, isStreamed } },
      partition,
      rate,
    );
  }

  /** Removes the received updates from the inbox, for a replica that applies them at the start of its round. */
  takeArrived(): readonly ArrivedFrame[] {
    const { node, clock } = this.#components;
    const nowMs = clock.nowMs();
    return node.exchange.inbox.take((times) => node.metrics.delays.applied(times, nowMs));
  }

  /** Applies the downloaded snapshot, if there is one, and then the received updates. */
  async absorb(): Promise<void> {
    const { node, clock, replica, checkpoints } = this.#components;
    const { exchange, reporter, identity } = node;
    await this.#mutex.run(async () => {
      const { origin } = identity;
      if (exchange.catchUp.ready) reporter.drifted(await exchange.catchUp.adopt());
      // The last checkpoint's shared sum has updates that will now be published again, so a resume would add them twice.
      if (identity.origin !== origin) await checkpoints.saveNow();
      const arrived = this.takeArrived();
      exchange.inbox.acknowledge();
      const startMs = clock.nowMs();
      reporter.drifted(await replica.absorb(arrived));
      if (!replica.timesAbsorbing) this.coded(clock.nowMs() - startMs);
    });
    this.changes.notify();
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

  #conditions(): RoundConditions {
    const { split, sites, metrics } = this.#components.node;
    return {
      members: split.contributing(),
      site: sites.share(split.contributing()),
      swarmSamples: metrics.swarm.samples(),
      ownSamples: metrics.swarm.own,
      delayRounds: metrics.delays.delayRounds(),
      setting: this.#plan,
    };
  }

  async #exchange(signal: AbortSignal): Promise<void> {
    const { node, clock } = this.#components;
    const { inbox, source } = node.exchange;
    while (!signal.aborted) {
      const publishing = this.#publisher.publishNext(() => this.#conditions());
      if (publishing !== null) {
        await publishing;
        this.changes.notify();
      } else if (this.hasUnapplied) await this.absorb();
      else {
        const recheck = this.isIdle ? [] : [new Timeout(clock, RECHECK_MS)];
        await firstNotified([this.#wake, inbox.arrivals, source.progress, ...recheck], signal);
        recheck[0]?.cancel();
      }
    }
  }

  /** Whether an update of the last round is still on its way, from another peer or through the background task. */
  #expectsUpdates(): boolean {
    const { members, metrics } = this.#components.node;
    const { own } = metrics.swarm;
    const awaited = AWAITED_ROUNDS * this.#endedPlan.localSteps * this.#config.batchSize;
    const isDue = ({ status, samples }: Member) =>
      (status?.state === 'ready' || status?.state === 'training') && samples < own && samples >= own - awaited;
    return members.live().some(isDue) || this.hasUnapplied || !this.isIdle;
  }

  /** Warns once about each peer that is blocking this round. */
  #warnOfSlowPeers(): void {
    const { members, reporter } = this.#components.node;
    for (const member of members.live()) {
      const backlog = this.#publisher.backlog((peer) => peer === member.name && members.isAwaited(peer));
      if (this.#late.has(member.name) || backlog <= this.#maxBacklog) continue;
      this.#late.add(member.name);
      const problem = `has not yet applied ${backlog} updates from this peer, so training is paused`;
      reporter.late(member, `${problem}; check whether that machine or its link is overloaded`);
    }
  }
}
