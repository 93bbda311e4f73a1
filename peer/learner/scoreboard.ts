import type { Target } from '../../src/config/metrics.ts';
import { type Metrics, progressOf, reportedScores } from '../engine/metrics.ts';
import type { EventReporter } from '../events/event-reporter.ts';
import type { ReplicaScores } from './learner-runner.ts';

/** The time and the counters at which this peer saw the swarm reach its target. */
export interface Milestone {
  readonly atMs: number;
  readonly swarmSamples: number;
  readonly bytesSent: number;
}

/** Keeps the latest evaluation, and emits the `progress`, `evaluation` and `converged` events. */
export class Scoreboard {
  readonly #metrics: Metrics;
  readonly #reporter: EventReporter;
  readonly #target: Target;
  /** Null before the first evaluation. */
  #latest: ReplicaScores | null = null;

  constructor(metrics: Metrics, reporter: EventReporter, target: Target) {
    this.#metrics = metrics;
    this.#reporter = reporter;
    this.#target = target;
  }

  /** See `LearnerScores`. It describes the latest evaluation. */
  get isCompressed(): boolean | undefined {
    return this.#latest?.isCompressed;
  }

  /** Emits a `progress` event. */
  progress(): void {
    const score = this.#latest?.[this.#target.metric] ?? null;
    this.#reporter.emit({ type: 'progress', progress: { ...progressOf(this.#metrics, this.#latest), score } });
  }

  /** Records an evaluation and emits an `evaluation` event. */
  scored(scores: ReplicaScores, swarmSamples: number): void {
    const { latentAccuracy, whole, tookMs } = scores;
    const { bytesSent } = this.#metrics.network.traffic();
    this.#latest = scores;
    this.#metrics.counters.evaluationMs += tookMs;
    const tookSeconds = tookMs / 1000;
    this.#reporter.emit({
      type: 'evaluation',
      swarmSamples,
      ...reportedScores(scores),
      latentAccuracy,
      whole,
      tookSeconds,
      bytesSent,
    });
  }

  /** Captures the current counters for a later call to `converged`. */
  milestone(atMs: number): Milestone {
    const { network, swarm } = this.#metrics;
    return { atMs, swarmSamples: swarm.samples(), bytesSent: network.traffic().bytesSent };
  }

  /** Emits the `converged` event after the vote. The event carries the earlier time at which training stopped. */
  converged(reached: Milestone): void {
    this.#reporter.emit({ type: 'converged', ...reached });
  }
}
