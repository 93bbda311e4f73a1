import type { Network } from '../protocols/network.ts';
import type { Identity } from '../src/sum/identity.ts';
import type { PeerName } from '../src/sum/origin.ts';
import type { Clock } from '../src/support/clock.ts';
import { firstNotified, Timeout } from '../src/support/notifier.ts';
import type { SwarmConfig } from '../src/swarm-config.ts';
import type { Checkpointer } from './checkpoint/checkpointer.ts';
import { createControl } from './controller/create-control.ts';
import type { ExchangeControl } from './controller/exchange-control.ts';
import type { EventReporter } from './events/event-reporter.ts';
import type { PeerEvent } from './events/events.ts';
import type { Exchange } from './exchange/exchange.ts';
import type { Strategy } from './exchange/strategy.ts';
import type { Inbox } from './feeds/inbox.ts';
import type { Members } from './membership/members.ts';
import type { SplitWatch } from './membership/split-watch.ts';
import type { Counters } from './progress/counters.ts';
import type { DelayMeter } from './progress/delay-meter.ts';
import type { EvaluationPlan } from './progress/evaluation-plan.ts';
import type { SwarmClock } from './progress/swarm-clock.ts';
import type { ArrivedFrame, ReplicaHost, ReplicaScores, RoundOutput } from './replica/hosts/replica-host.ts';

/** After waiting this long for a slow peer, the loop warns about it. */
const LATE_MS = 10_000;

const CLOSING_ROUNDS = 2;

export type FinishReason = Extract<PeerEvent, { type: 'finishing' }>['reason'];

export interface RoundLoopComponents {
  readonly clock: Clock;
  readonly network: Network;
  readonly replica: ReplicaHost;
  readonly inbox: Inbox;
  readonly exchange: Exchange;
  readonly checkpoints: Checkpointer;
  readonly members: Members;
  readonly split: SplitWatch;
  readonly swarm: SwarmClock;
  readonly plan: EvaluationPlan;
  readonly delays: DelayMeter;
  readonly counters: Counters;
  readonly reporter: EventReporter;
}

export interface RoundLoopInit {
  readonly config: SwarmConfig;
  readonly strategy: Strategy;
  readonly identity: Identity;
  /** Aborts when the run reaches its time limit. */
  readonly overtime: AbortSignal;
  /** Aborts when the user requests an early stop. */
  readonly signal: AbortSignal;
  readonly onScores: (scores: ReplicaScores, swarmSamples: number) => void;
}

/**
 * The training loop on the network thread. It passes received updates to the replica, sends the update that each round
 * produces, and schedules checkpoints and evaluations. See ARCHITECTURE.md.
 */
export class RoundLoop {
  readonly #components: RoundLoopComponents;
  readonly #init: RoundLoopInit;
  readonly #control: ExchangeControl;
  /** Aborts at the time limit or on an early stop. */
  readonly #end: AbortSignal;
  /** The round count when training last stopped because of the target, or null if it never has. */
  #stoppedAtRound: number | null = null;
  /** The round count when peers in lockstep confirmed the target, or null if they have not. */
  #agreedAtRound: number | null = null;
  /** Slow peers that have already been reported. */
  readonly #late = new Set<PeerName>();

  constructor(components: RoundLoopComponents, init: RoundLoopInit) {
    this.#components = components;
    this.#init = init;
    const { source, log } = components.exchange;
    this.#control = createControl({ ...components, source, log }, init.config, init.strategy);
    this.#end = AbortSignal.any([init.overtime, init.signal]);
  }

  /**
   * Trains until a stop condition is met, and returns the reason. If called again after reaching the target, it trains
   * for at least one more round, unless a limit has been reached.
   */
  async run(): Promise<FinishReason> {
    const { plan, members, swarm, exchange, checkpoints, counters } = this.#components;
    while (true) {
      const reason = this.#reasonToFinish();
      if (reason === 'target') this.#stoppedAtRound = counters.rounds;
      if (reason === 'samples' || reason === 'seconds') await this.#publishClosingRounds();
      if (reason !== null) return reason;
      await this.#enforceStalenessBound();
      if (exchange.catchUp?.ready) await this.absorb();
      const { frame } = await this.#round();
      exchange.endRound(frame);
      await checkpoints.saveIfDue();
      if (this.#init.strategy.isCollective) await this.#enforceStalenessBound();
      if (plan.isDue(swarm.samples(), members)) await this.#evaluate();
    }
  }

  /** Whether any received update or snapshot has not been applied yet. */
  get waiting(): boolean {
    const { inbox, exchange } = this.#components;
    return inbox.waiting > 0 || (exchange.catchUp?.ready ?? false);
  }

  /** Applies the downloaded snapshot, if there is one, and then the received updates. Does not train. */
  async absorb(): Promise<void> {
    const { inbox, replica, exchange, checkpoints, reporter } = this.#components;
    const { catchUp } = exchange;
    const { identity } = this.#init;
    const { origin } = identity;
    if (catchUp?.ready) reporter.drifted(await catchUp.adopt());
    // The previous checkpoint's shared sum contains updates that will now be published again, so replace it.
    if (identity.origin !== origin) await checkpoints.saveNow();
    const arrived = this.#takeArrived();
    inbox.acknowledge();
    reporter.drifted(await replica.absorb(arrived));
  }

  /**
   * Switches to a new origin and keeps all updates. This is required before returning to an earlier `PeerState`,
   * because other peers ignore a backward state change within one origin.
   */
  async renewOrigin(): Promise<void> {
    const { replica, inbox } = this.#components;
    const { identity } = this.#init;
    const next = identity.drawOrigin();
    const { bytes: snapshot, vector } = await replica.snapshot();
    const abandoned = { above: inbox.taken.get(identity.origin), updates: [], next };
    await replica.adopt({ snapshot, vector, replay: [], abandoned });
    identity.become(next);
  }

  #reasonToFinish(): FinishReason | null {
    const { config, overtime, signal } = this.#init;
    const { plan, members, swarm, counters } = this.#components;
    if (signal.aborted) return 'asked';
    const isReached = plan.converged(members, swarm.samples()) || this.#agreedAtRound === counters.rounds;
    if (counters.rounds !== this.#stoppedAtRound && isReached) return 'target';
    if (swarm.samples() >= config.limits.samples) return 'samples';
    return overtime.aborted ? 'seconds' : null;
  }

  /** Publishes more of the residual without training. In a short run, it holds much of what the peer has learned. */
  async #publishClosingRounds(): Promise<void> {
    const { exchange, counters } = this.#components;
    if (!this.#init.strategy.isAdaptive || counters.rounds === 0) return;
    for (let round = 0; round < CLOSING_ROUNDS; round++) exchange.endRound((await this.#round(true)).frame);
  }

  async #round(isClosing = false): Promise<RoundOutput> {
    const { clock, replica, split, swarm, delays, counters, reporter } = this.#components;
    const { expulsions } = this.#components.exchange;
    const expelled = expulsions?.decide();
    const startMs = clock.nowMs();
    const setting = this.#control.setting(swarm.samples());
    const output = await replica.round({
      arrived: this.#takeArrived(),
      members: split.contributing(),
      swarmSamples: swarm.samples(),
      ownSamples: swarm.own,
      delayRounds: delays.delayRounds(),
      setting: isClosing ? { ...setting, localSteps: 0 } : setting,
      ...(expelled && { expelled }),
    });
    if (output.harmful !== undefined) expulsions?.accuse(output.harmful);
    if (output.discarded !== undefined) reporter.discarded(output.discarded);
    delays.round(clock.nowMs() - startMs);
    counters.round(output, clock.nowMs());
    this.#control.ended(output);
    swarm.trained(output.samples);
    reporter.drifted(output.drifts);
    return output;
  }

  /**
   * Enforces the staleness bound. Training pauses while a live subscriber has too many unacknowledged updates, or while
   * this peer is too far behind another. In synchronous rounds it also waits briefly for the other peers' updates.
   * Received updates are still applied.
   */
  async #enforceStalenessBound(): Promise<void> {
    const { clock, inbox, members, exchange, counters } = this.#components;
    const { source, catchUp, coordinator } = exchange;
    const { config, identity } = this.#init;
    const moves = catchUp === null ? [] : [catchUp.changes];
    const startMs = clock.nowMs();
    const isAwaited = (peer: PeerName) => members.isAwaited(peer);
    const published = () => inbox.taken.get(identity.origin);
    const { patienceMs = 0 } = this.#control;
    const patience = patienceMs > 0 ? [new Timeout(clock, patienceMs)] : [];
    const behind = () =>
      coordinator.isBlocking || source.backlog(published(), isAwaited, clock.nowMs()) >= config.exchange.staleness;
    const expectsUpdate = () => patience[0]?.hasElapsed === false && this.#control.expectsUpdate;
    // Acknowledge before waiting. Otherwise two peers could wait for each other's acknowledgments.
    if (behind()) inbox.acknowledge();
    const late = new Timeout(clock, LATE_MS);
    while ((behind() || expectsUpdate() || catchUp?.isStale) && this.#reasonToFinish() === null) {
      if (late.hasElapsed) this.#warnOfSlowPeers(published());
      if (this.waiting) await this.absorb();
      else
        await firstNotified([inbox.arrivals, source.progress, members.changes, late, ...patience, ...moves], this.#end);
    }
    for (const timeout of [late, ...patience]) timeout.cancel();
    counters.blocked(clock.nowMs() - startMs);
  }

  /** Warns once about each peer that is blocking this round. */
  #warnOfSlowPeers(published: number): void {
    const { clock, members, exchange, reporter } = this.#components;
    const { source } = exchange;
    for (const member of members.live()) {
      const holdsUp = (peer: PeerName) => peer === member.name && members.isAwaited(peer);
      const backlog = source.backlog(published, holdsUp, clock.nowMs());
      if (this.#late.has(member.name) || backlog < this.#init.config.exchange.staleness) continue;
      this.#late.add(member.name);
      const problem = `has not yet applied ${backlog} updates from this peer, so training is paused`;
      reporter.late(member, `${problem}; check whether that machine or its link is overloaded`);
    }
  }

  async #evaluate(): Promise<void> {
    const { plan, swarm, replica, exchange, counters } = this.#components;
    // Peers in lockstep evaluate identical weights, so they need no vote. A peer that stopped early would break up the
    // collective.
    const isLockstep = exchange.coordinator.isLockstep ?? false;
    if (isLockstep && this.waiting) await this.absorb();
    const swarmSamples = swarm.samples();
    const scores = await plan.evaluate(swarmSamples, (scope) => replica.evaluate(scope, swarmSamples));
    if (isLockstep && plan.confirmedAtSamples === swarmSamples) this.#agreedAtRound = counters.rounds;
    for (const score of scores) this.#init.onScores(score, swarmSamples);
  }

  #takeArrived(): readonly ArrivedFrame[] {
    const { clock, inbox, delays } = this.#components;
    const nowMs = clock.nowMs();
    return inbox.take((times) => delays.applied(times, nowMs));
  }
}
