import type { Goal } from '../src/tasks/metrics.ts';
import type { EventReporter } from './events/event-reporter.ts';
import { type Metrics, progressOf, toldScores } from './metrics.ts';
import type { ReplicaScores } from './replica/replica-host.ts';

/** A moment at which the swarm had reached its target, as this peer saw it. */
export interface Milestone {
  readonly atMs: number;
  readonly swarmSamples: number;
  readonly bytesSent: number;
}

/** What this peer's replica has scored, told as it comes. */
export class Scoreboard {
  readonly #metrics: Metrics;
  readonly #reporter: EventReporter;
  readonly #target: Goal;
  /** Null before the first evaluation. */
  #latest: ReplicaScores | null = null;

  constructor(metrics: Metrics, reporter: EventReporter, target: Goal) {
    this.#metrics = metrics;
    this.#reporter = reporter;
    this.#target = target;
  }

  /** Tells how far this peer is. */
  progress(): void {
    const score = this.#latest?.[this.#target.metric] ?? null;
    this.#reporter.say({ type: 'progress', progress: { ...progressOf(this.#metrics, this.#latest), score } });
  }

  scored(scores: ReplicaScores, swarmSamples: number): void {
    const { latentAccuracy, whole, tookMs } = scores;
    const { bytesSent } = this.#metrics.network.traffic();
    this.#latest = scores;
    this.#metrics.counters.evaluationMs += tookMs;
    const tookSeconds = tookMs / 1000;
    this.#reporter.say({
      type: 'evaluation',
      swarmSamples,
      ...toldScores(scores),
      latentAccuracy,
      whole,
      tookSeconds,
      bytesSent,
    });
    if (!scores.fingerprintHolds) {
      this.#reporter.warn('REPLICA_DRIFTED', 'S no longer equals the updates applied to it');
    }
  }

  /** Where the swarm stands, for `converged`. */
  milestone(atMs: number): Milestone {
    const { network, swarm } = this.#metrics;
    return { atMs, swarmSamples: swarm.samples(), bytesSent: network.traffic().bytesSent };
  }

  /** The swarm ships what holds its target. The event tells of when it had reached it, which was a while ago. */
  converged(reached: Milestone): void {
    this.#reporter.say({ type: 'converged', ...reached });
  }
}
