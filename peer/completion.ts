import type { PeerState } from '../protocols/status/messages.ts';
import type { Clock } from '../src/support/clock.ts';
import type { EventReporter } from './events/event-reporter.ts';
import type { Exchange } from './exchange/exchange.ts';
import { shutDownGracefully } from './graceful-shutdown.ts';
import type { Members } from './membership/members.ts';
import type { Completeness, SplitWatch } from './membership/split-watch.ts';
import type { EvaluationPlan } from './progress/evaluation-plan.ts';
import type { SwarmClock } from './progress/swarm-clock.ts';
import type { ReplicaHost, ReplicaScores, SavedModel } from './replica/hosts/replica-host.ts';
import type { FinishReason, RoundLoop } from './round-loop.ts';
import type { Scoreboard } from './scoreboard.ts';
import { collectVotes } from './target-vote.ts';

export interface CompletionComponents {
  readonly clock: Clock;
  readonly members: Members;
  readonly split: SplitWatch;
  readonly replica: ReplicaHost;
  readonly exchange: Exchange;
  readonly loop: RoundLoop;
  readonly plan: EvaluationPlan;
  readonly swarm: SwarmClock;
  readonly reporter: EventReporter;
}

export interface CompletionInit {
  /** The planned number of peers, including this one. */
  readonly planned: number;
  /** Aborts when the user requests an early stop. */
  readonly signal: AbortSignal;
  /** Aborts at the time limit. */
  readonly overtime: AbortSignal;
  readonly scoreboard: Scoreboard;
  /** Changes the peer's state and announces it to the swarm. */
  readonly enter: (state: PeerState) => void;
  /** Announces the current state again. */
  readonly announce: () => void;
  readonly onScores: (scores: ReplicaScores, swarmSamples: number) => void;
  /** Leaves the swarm, and writes the final checkpoint and the model file. */
  readonly leave: () => Promise<SavedModel>;
}

/** A peer's saved model and its final scores. */
export interface Outcome {
  readonly scores: ReplicaScores;
  readonly saved: SavedModel;
  readonly completeness: Completeness;
}

/**
 * Brings a run to its end. The peers stop training, drain until they all have the same updates, evaluate the final
 * model, and vote. The target applies to the saved model, so all peers resume training if the last updates made the
 * model miss it.
 */
export class Completion {
  readonly #components: CompletionComponents;
  readonly #init: CompletionInit;
  /** Whether this peer has stopped training. It may still resume after the vote. */
  isStopped = false;

  constructor(components: CompletionComponents, init: CompletionInit) {
    this.#components = components;
    this.#init = init;
  }

  /** Trains until the run is over, then leaves the swarm. */
  async run(): Promise<Outcome> {
    const { clock, exchange, loop, plan, swarm, reporter } = this.#components;
    const { scoreboard, enter, leave } = this.#init;
    while (true) {
      const reason = await loop.run();
      const stopped = scoreboard.milestone(clock.nowMs());
      const completeness = await this.#drain(reason);
      if (reason === 'asked') {
        // Save before evaluating, because the process may be killed soon after a stop request.
        const saved = await leave();
        return { saved, completeness, scores: await this.#evaluateFinal() };
      }
      const scores = await this.#evaluateFinal();
      // Other peers may hold a different model, so this one cannot speak for the swarm.
      if (completeness.cutOff) return { scores, completeness, saved: await leave() };
      const holds = plan.recordFinalScores(scores, swarm.samples());
      const isReached = await this.#vote(holds, reason === 'target');
      if (isReached) scoreboard.converged(stopped);
      if (isReached || reason !== 'target') return { scores, completeness, saved: await leave() };
      reporter.warn('TARGET_LOST', 'the model no longer meets the target after the final updates; resuming training');
      // A peer that voted yes has announced the `left` state, so it needs a new origin to resume.
      if (holds) await loop.renewOrigin();
      this.isStopped = false;
      exchange.catchUp?.hurry(false);
      exchange.coordinator.resume?.();
      enter('training');
    }
  }

  /** Leaves after a failure: delivers the remaining valid updates to the other peers, and saves the last good model. */
  async abandon(): Promise<SavedModel> {
    const { replica } = this.#components;
    // The failure may have broken the compute backend. The weights can still be saved as they are.
    await this.#drain('failed').catch(() => {});
    await replica.rollBack().catch(() => {});
    return replica.saveModel();
  }

  /** Stops training, and waits until all peers in reach have the same updates. */
  async #drain(reason: FinishReason | 'failed'): Promise<Completeness> {
    const { split, exchange, reporter } = this.#components;
    const { signal, overtime, enter } = this.#init;
    const alone = reason === 'asked' || reason === 'failed';
    await exchange.coordinator.pause?.();
    exchange.catchUp?.hurry(true);
    this.isStopped = true;
    if (reason !== 'failed') reporter.emit({ type: 'finishing', reason });
    enter('finishing');
    const end = AbortSignal.any([signal, overtime]);
    let covered: boolean;
    do {
      covered = await this.#exchangeRest(alone);
    } while (!alone && (await split.awaitReunion(end)));
    if (!covered)
      reporter.warn(
        'NOT_COVERED',
        'timed out waiting for all live peers to receive all updates; their final models may differ',
      );
    const { complete, cutOff } = split.conclude();
    return { complete: complete && covered, cutOff };
  }

  /**
   * Returns whether all live peers came to have the same updates. After a partition, that can take long, so the wait goes
   * on past its timeout if every peer has stopped training and updates are still moving.
   */
  async #exchangeRest(alone: boolean): Promise<boolean> {
    const { clock, members, exchange, loop } = this.#components;
    const { planned, signal, announce } = this.#init;
    const { inbox, source } = exchange;
    for (;;) {
      const { activity } = exchange;
      const covered = await shutDownGracefully(
        { clock, members, inbox, source },
        {
          planned,
          published: () => exchange.published,
          alone,
          // Updates are also relayed in the direct topology if this peer has no connection to some live peer.
          relayed: exchange.fingerTable !== null || !members.everyLive(({ met }) => met),
          waiting: () => loop.waiting,
          absorb: () => loop.absorb(),
          announce,
        },
      );
      if (covered || alone || signal.aborted || members.anyTrains() || exchange.activity === activity) return covered;
    }
  }

  /** Evaluates the model in the form in which it would be saved. */
  async #evaluateFinal(): Promise<ReplicaScores> {
    const { replica, swarm } = this.#components;
    const swarmSamples = swarm.samples();
    const scores = await replica.evaluate('final', swarmSamples);
    this.#init.onScores(scores, swarmSamples);
    return scores;
  }

  /** Announces this peer's vote on the target, and returns the majority's result. */
  async #vote(holds: boolean, mayGoOn: boolean): Promise<boolean> {
    const { clock, members, exchange, loop, plan, swarm } = this.#components;
    const { planned, signal, enter, announce } = this.#init;
    const goesOn = !holds && mayGoOn;
    if (goesOn) await loop.renewOrigin();
    enter(goesOn ? 'ready' : 'left');
    const verdict = () => plan.verdict(members, exchange.inbox.taken.digest(), swarm.samples());
    return (await collectVotes({ clock, members }, { planned, verdict, announce, signal })) ?? holds;
  }
}
