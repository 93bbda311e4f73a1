import type { PeerState } from '../protocols/status/messages.ts';
import type { Clock } from '../src/support/clock.ts';
import type { EventReporter } from './events/event-reporter.ts';
import type { Exchange } from './exchange/exchange.ts';
import { shutDownGracefully } from './graceful-shutdown.ts';
import type { Members } from './membership/members.ts';
import type { EvaluationPlan } from './progress/evaluation-plan.ts';
import type { SwarmClock } from './progress/swarm-clock.ts';
import type { ReplicaHost, ReplicaScores, Shipped } from './replica/replica-host.ts';
import type { FinishReason, RoundLoop } from './round-loop.ts';
import type { Scoreboard } from './scoreboard.ts';
import { hearVotes } from './target-vote.ts';

export interface CompletionComponents {
  readonly clock: Clock;
  readonly members: Members;
  readonly replica: ReplicaHost;
  readonly exchange: Exchange;
  readonly loop: RoundLoop;
  readonly plan: EvaluationPlan;
  readonly swarm: SwarmClock;
  readonly reporter: EventReporter;
}

export interface CompletionInit {
  /** Peers of the run, this one included. */
  readonly planned: number;
  /** Asks to finish early. */
  readonly signal: AbortSignal;
  readonly scoreboard: Scoreboard;
  /** Tells everyone another state. */
  readonly enter: (state: PeerState) => void;
  /** Tells everyone the same one again. */
  readonly announce: () => void;
  readonly onScores: (scores: ReplicaScores, swarmSamples: number) => void;
  /** Leaves the swarm for good, and puts down what is to outlive the peer. */
  readonly leave: () => Promise<Shipped>;
}

/** What a peer ships, and how good that is. */
export interface Outcome {
  readonly scores: ReplicaScores;
  readonly shipped: Shipped;
}

/**
 * How a run ends: its peers stop, linger until all have the same, and judge what they would ship. That a target is reached is
 * a promise about the file: where the last updates took it away again all go on.
 */
export class Completion {
  readonly #components: CompletionComponents;
  readonly #init: CompletionInit;
  /** Whether this peer trains no more, unless the swarm goes on. */
  isStopped = false;

  constructor(components: CompletionComponents, init: CompletionInit) {
    this.#components = components;
    this.#init = init;
  }

  /** Trains until the run is over, and leaves. */
  async reach(): Promise<Outcome> {
    const { clock, exchange, loop, plan, swarm, reporter } = this.#components;
    const { scoreboard, enter, leave } = this.#init;
    while (true) {
      const reason = await loop.run();
      const stopped = scoreboard.milestone(clock.nowMs());
      await this.#linger(reason);
      if (reason === 'asked') {
        // Whoever asked may end the process soon, and the others train on: the files first.
        const shipped = await leave();
        return { shipped, scores: await this.#judge() };
      }
      const scores = await this.#judge();
      const holds = plan.judge(scores, swarm.samples());
      const isReached = await this.#agree(holds, reason === 'target');
      if (isReached) scoreboard.converged(stopped);
      if (isReached || reason !== 'target') return { scores, shipped: await leave() };
      reporter.warn('TARGET_LOST', 'the last updates took the model off its target again: training on');
      // Whoever found that it holds has said that it leaves.
      if (holds) await loop.renew();
      this.isStopped = false;
      exchange.catchUp?.hurry(false);
      exchange.coordinator.resume?.();
      enter('training');
    }
  }

  /** Leaves after a failure: hands the last sound updates to the others, and saves the last good model. */
  async abandon(): Promise<Shipped> {
    const { replica } = this.#components;
    // The failure may have broken the compute backend. The weights can still be saved as they are.
    await this.#linger('failed').catch(() => {});
    await replica.rollBack().catch(() => {});
    return replica.ship();
  }

  /** The quiet end: nobody goes before everyone has everything, or patience ends. */
  async #linger(reason: FinishReason | 'failed'): Promise<void> {
    const { clock, members, exchange, loop, reporter } = this.#components;
    const { planned, enter, announce } = this.#init;
    const { inbox, source, catchUp, coordinator } = exchange;
    await coordinator.pause?.();
    catchUp?.hurry(true);
    this.isStopped = true;
    if (reason !== 'failed') reporter.say({ type: 'finishing', reason });
    enter('finishing');
    const covered = await shutDownGracefully(
      { clock, members, inbox, source },
      {
        planned,
        published: () => exchange.published,
        alone: reason === 'asked' || reason === 'failed',
        // Also to those that this peer has no connection to.
        relayed: exchange.fingerTable !== null || !members.everyLive(({ met }) => met),
        waiting: () => loop.waiting,
        absorb: () => loop.absorb(),
        announce,
      },
    );
    if (!covered) reporter.warn('NOT_COVERED', 'left before every live peer had all updates');
  }

  /** How good the replica is that this peer would ship. */
  async #judge(): Promise<ReplicaScores> {
    const { replica, swarm } = this.#components;
    const swarmSamples = swarm.samples();
    const scores = await replica.evaluate('final', swarmSamples);
    this.#init.onScores(scores, swarmSamples);
    return scores;
  }

  /** Tells what this peer found of what it would ship, and gives what the median peer did. */
  async #agree(holds: boolean, mayGoOn: boolean): Promise<boolean> {
    const { clock, members, exchange, loop, plan, swarm } = this.#components;
    const { planned, signal, enter, announce } = this.#init;
    const goesOn = !holds && mayGoOn;
    if (goesOn) await loop.renew();
    enter(goesOn ? 'ready' : 'left');
    const verdict = () => plan.verdict(members, exchange.inbox.taken.digest(), swarm.samples());
    return (await hearVotes({ clock, members }, { planned, verdict, announce, signal })) ?? holds;
  }
}
