import type { Network } from '../protocols/network.ts';
import type { Identity } from '../src/sum/identity.ts';
import type { PeerName } from '../src/sum/origin.ts';
import type { Clock } from '../src/support/clock.ts';
import { firstNotified, Timeout } from '../src/support/notifier.ts';
import type { SwarmConfig } from '../src/swarm-config.ts';
import type { Checkpointer } from './checkpoint/checkpointer.ts';
import { createControl, type ExchangeControl } from './controller/auto-control.ts';
import type { EventReporter } from './events/event-reporter.ts';
import type { PeerEvent } from './events/events.ts';
import type { Exchange } from './exchange/exchange.ts';
import type { Strategy } from './exchange/strategy.ts';
import type { Inbox } from './feeds/inbox.ts';
import type { Members } from './membership/members.ts';
import type { Counters } from './progress/counters.ts';
import type { DelayMeter } from './progress/delay-meter.ts';
import type { EvaluationPlan } from './progress/evaluation-plan.ts';
import type { SwarmClock } from './progress/swarm-clock.ts';
import type { ArrivedFrame, ReplicaHost, ReplicaScores, RoundOutput } from './replica/replica-host.ts';

/** A peer for which a round waits so long is named. */
const LATE_MS = 10_000;

export type FinishReason = Extract<PeerEvent, { type: 'finishing' }>['reason'];

export interface RoundLoopComponents {
  readonly clock: Clock;
  readonly network: Network;
  readonly replica: ReplicaHost;
  readonly inbox: Inbox;
  readonly exchange: Exchange;
  readonly checkpoints: Checkpointer;
  readonly members: Members;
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
  /** Aborts when the run ends in any case. */
  readonly overtime: AbortSignal;
  /** Asks to finish early. */
  readonly signal: AbortSignal;
  readonly onScores: (scores: ReplicaScores, swarmSamples: number) => void;
}

/** Round after round, the network's side of each: see ARCHITECTURE.md, "The way of a gradient". */
export class RoundLoop {
  readonly #components: RoundLoopComponents;
  readonly #init: RoundLoopInit;
  readonly #control: ExchangeControl;
  /** Either of the two that end a run. */
  readonly #end: AbortSignal;
  /** Rounds when it last stopped for the target; null before. */
  #stoppedAtRound: number | null = null;
  /** When this peer knew that all had found the target reached. */
  #agreedAtRound: number | null = null;
  /** Peers that were named as late. */
  readonly #late = new Set<PeerName>();

  constructor(components: RoundLoopComponents, init: RoundLoopInit) {
    this.#components = components;
    this.#init = init;
    this.#control = createControl({ ...components, source: components.exchange.source }, init);
    this.#end = AbortSignal.any([init.overtime, init.signal]);
  }

  /** Trains until the run seems over, and tells why. Called again, it goes on: for one round at least, within the limits. */
  async run(): Promise<FinishReason> {
    const { plan, members, swarm, exchange, checkpoints, counters } = this.#components;
    while (true) {
      const reason = this.#reasonToFinish();
      if (reason === 'target') this.#stoppedAtRound = counters.rounds;
      if (reason !== null) return reason;
      await this.#keepWithinBound();
      if (exchange.catchUp?.ready) await this.absorb();
      const { frame } = await this.#round();
      exchange.endRound(frame);
      await checkpoints.keepUp();
      if (this.#init.strategy.isCollective) await this.#keepWithinBound();
      if (plan.isDue(swarm.samples(), members)) await this.#evaluate();
    }
  }

  /** Whether anything has come that is not applied. */
  get waiting(): boolean {
    const { inbox, exchange } = this.#components;
    return inbox.waiting > 0 || (exchange.catchUp?.ready ?? false);
  }

  /** Applies what has come without training: a whole replica first, where one has. */
  async absorb(): Promise<void> {
    const { inbox, replica, exchange, checkpoints, reporter } = this.#components;
    const { catchUp } = exchange;
    const { identity } = this.#init;
    const { origin } = identity;
    if (catchUp?.ready) reporter.drifted(await catchUp.adopt());
    // An earlier checkpoint still has in S what is published once more from here on.
    if (identity.origin !== origin) await checkpoints.now();
    const arrived = this.#takeArrived();
    inbox.tell();
    reporter.drifted(await replica.absorb(arrived));
  }

  /**
   * Takes another origin, with all that this peer has: a state that goes back in the order of states counts for the others
   * under no earlier one.
   */
  async renew(): Promise<void> {
    const { replica, inbox } = this.#components;
    const { identity } = this.#init;
    const next = identity.drawOrigin();
    const { bytes: snapshot, vector } = await replica.snapshot();
    const givenUp = { above: inbox.taken.get(identity.origin), updates: [], next };
    await replica.adopt({ snapshot, vector, replay: [], givenUp });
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

  async #round(): Promise<RoundOutput> {
    const { clock, replica, members, swarm, delays, counters, reporter } = this.#components;
    const { expulsions } = this.#components.exchange;
    const expelled = expulsions?.decide();
    const startMs = clock.nowMs();
    const output = await replica.round({
      arrived: this.#takeArrived(),
      members: members.contributing(),
      swarmSamples: swarm.samples(),
      ownSamples: swarm.own,
      delayRounds: delays.delayRounds(),
      setting: this.#control.setting(swarm.samples()),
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
   * The staleness bound, both ways: while a live subscriber has too many updates still to take, or this peer is too far
   * behind somebody, it only applies.
   */
  async #keepWithinBound(): Promise<void> {
    const { clock, inbox, members, exchange, counters } = this.#components;
    const { source, catchUp, coordinator } = exchange;
    const { config, identity } = this.#init;
    const moves = catchUp === null ? [] : [catchUp.changes];
    const startMs = clock.nowMs();
    const isAwaited = (peer: PeerName) => members.isAwaited(peer);
    const published = () => inbox.taken.get(identity.origin);
    const behind = () =>
      coordinator.isBlocking || source.backlog(published(), isAwaited, clock.nowMs()) >= config.exchange.staleness;
    // The others may be waiting for this peer's word as it waits for theirs.
    if (behind()) inbox.tell();
    const late = new Timeout(clock, LATE_MS);
    while ((behind() || catchUp?.isStale) && this.#reasonToFinish() === null) {
      if (late.isOver) this.#warnOfLate(published());
      if (this.waiting) await this.absorb();
      else await firstNotified([inbox.arrivals, source.progress, members.changes, late, ...moves], this.#end);
    }
    late.cancel();
    counters.blocked(clock.nowMs() - startMs);
  }

  /** Names those for whom this round waits, once each. */
  #warnOfLate(published: number): void {
    const { clock, members, exchange, reporter } = this.#components;
    const { source } = exchange;
    for (const member of members.live()) {
      const holdsUp = (peer: PeerName) => peer === member.name && members.isAwaited(peer);
      const backlog = source.backlog(published, holdsUp, clock.nowMs());
      if (this.#late.has(member.name) || backlog < this.#init.config.exchange.staleness) continue;
      this.#late.add(member.name);
      reporter.late(
        member,
        `has ${backlog} updates of this peer still to take, which waits for it: see whether it or its line is overloaded`,
      );
    }
  }

  async #evaluate(): Promise<void> {
    const { plan, swarm, replica, exchange, counters } = this.#components;
    // All judge the same state then, and need not ask each other. Who is done sooner ends the sums.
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
