import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import type { FinishReason } from '../engine/completion.ts';
import type { WaitOptions } from '../engine/round-driver.ts';
import type { CompressionSchedule } from './compression-schedule.ts';
import type { EvaluationPlan } from './evaluation-plan.ts';
import type { HostedLearner } from './hosted-learner.ts';
import type { ReplicaScores } from './learner-runner.ts';
import type { Rounds } from './rounds.ts';
import type { TimeLimit } from './time-limit.ts';

export interface TrainingLoopComponents {
  readonly rounds: Rounds;
  readonly learner: HostedLearner;
  readonly plan: EvaluationPlan;
  readonly compression: CompressionSchedule;
  readonly time: TimeLimit;
}

export interface TrainingLoopInit {
  readonly config: SwarmConfig;
  /** Aborts when the user requests an early stop. */
  readonly signal: AbortSignal;
  readonly onScores: (scores: ReplicaScores, swarmSamples: number) => void;
}

/** The loop that a user would otherwise write: it has the learner take steps, syncs, and evaluates when that is due. */
export class TrainingLoop {
  readonly #components: TrainingLoopComponents;
  readonly #init: TrainingLoopInit;
  readonly #waitOptions: Omit<WaitOptions, 'isBlocked'>;
  /** The round count when training last stopped because of the target, or null if it never has. */
  #stoppedAtRound: number | null = null;
  /** The round count when peers in lockstep confirmed the target, or null if they have not. */
  #agreedAtRound: number | null = null;

  constructor(components: TrainingLoopComponents, init: TrainingLoopInit) {
    this.#components = components;
    this.#init = init;
    this.#waitOptions = {
      isOver: () => this.#reasonToFinish() !== null,
      signal: AbortSignal.any([components.time.signal, init.signal]),
    };
  }

  /**
   * Trains until a stop condition is met, and returns the reason. If called again after reaching the target, it trains
   * for at least one more round, unless a limit has been reached.
   */
  async run(): Promise<FinishReason> {
    const { rounds, plan, compression } = this.#components;
    const { members, swarm, counters } = rounds.engine.node.metrics;
    const { target, maxUpdateNorm } = this.#init.config;
    while (true) {
      const reason = this.#reasonToFinish();
      if (reason === 'target') this.#stoppedAtRound = counters.rounds;
      if (reason !== null) return reason;
      await rounds.train(this.#waitOptions);
      if (target.value !== null && maxUpdateNorm === null) compression.follow(members);
      if (plan.isDue(swarm.samples(), members)) await this.#evaluate();
    }
  }

  #reasonToFinish(): FinishReason | null {
    const { config, signal } = this.#init;
    const { rounds, plan, time } = this.#components;
    const { members, swarm, counters } = rounds.engine.node.metrics;
    if (signal.aborted) return 'asked';
    const isReached = plan.converged(members, swarm.samples()) || this.#agreedAtRound === counters.rounds;
    if (counters.rounds !== this.#stoppedAtRound && isReached) return 'target';
    if (swarm.samples() >= config.limits.samples) return 'samples';
    // An untrusted peer must not be able to end the run.
    if (config.maxUpdateNorm === null) time.follow(members);
    return time.signal.aborted ? 'seconds' : null;
  }

  async #evaluate(): Promise<void> {
    const { rounds, plan, learner, compression } = this.#components;
    const { engine, isLockstep } = rounds;
    const { swarm, counters } = engine.node.metrics;
    // Peers in lockstep evaluate identical weights, so they need no vote unless they compress them. A peer that stopped
    // early would break up the collective.
    if (isLockstep && engine.rounds.hasUnapplied) await engine.rounds.absorb();
    const swarmSamples = swarm.samples();
    const { earlyStart } = compression;
    const scores = await plan.evaluate(swarmSamples, (scope) => learner.evaluate(scope, swarmSamples));
    const isAgreed = isLockstep && !this.#init.config.compresses && plan.confirmedAtSamples === swarmSamples;
    if (isAgreed) this.#agreedAtRound = counters.rounds;
    for (const score of scores) this.#init.onScores(score, swarmSamples);
    if (compression.earlyStart !== earlyStart) engine.node.reporter.emit({ type: 'compressing', swarmSamples });
  }
}
