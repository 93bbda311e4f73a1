import type { EvaluationScope } from '../../peer/learner/learner.ts';
import type { ReplicaScores, RoundInput, RoundOutput } from '../../peer/learner/learner-host.ts';
import { type HostedRunner, QueuedHost, type StoreModel } from '../../peer/learner/whole/inline-host.ts';
import { type Clock, sleep } from '../../src/support/clock.ts';

/** The virtual time that computations take. The computations themselves are real. */
export interface Machine {
  /** The total time of the next `count` gradient steps. */
  stepsMs(count: number): number;
  evaluationMs(): number;
}

/** The trainer of a simulated peer, in this thread or another one. */
export interface VirtualTrainer extends HostedRunner {
  /**
   * Starts a round that lasts until `endMs`, and applies the received updates. Call the returned function at `endMs` to
   * train and produce the round's update.
   */
  begin(input: RoundInput, endMs: number): () => Promise<RoundOutput>;
  /** Evaluates the model. The scores are not needed until `over` resolves. */
  evaluate(scope: EvaluationScope, swarmSamples: number, over: Promise<void>): Promise<ReplicaScores>;
}

export interface VirtualReplicaInit {
  readonly clock: Clock;
  readonly machine: Machine;
  /** See `roundCodingMs`. Defaults to 0. */
  readonly codingMs?: (setting: RoundInput['setting'], computeMs: number) => number;
  /** Called with every frame that the peer publishes. */
  readonly onPublished?: (frame: Uint8Array) => void;
  /** Stores the peer's model file and returns its path. If omitted, the model is not saved. */
  readonly saveModel?: StoreModel;
}

/** The replica host of a simulated peer. Each operation takes as much virtual time as the `Machine` specifies. */
export class VirtualReplica extends QueuedHost<VirtualTrainer> {
  readonly #clock: Clock;
  readonly #machine: Machine;
  readonly #codingMs: VirtualReplicaInit['codingMs'];
  readonly #onPublished: (frame: Uint8Array) => void;

  constructor(createTrainer: (checkpoint: Uint8Array | null) => VirtualTrainer, init: VirtualReplicaInit) {
    super(createTrainer, init.saveModel);
    this.#clock = init.clock;
    this.#machine = init.machine;
    this.#codingMs = init.codingMs;
    this.#onPublished = init.onPublished ?? (() => {});
  }

  round(input: RoundInput): Promise<RoundOutput> {
    return this.enqueue(async (trainer) => {
      // Time passes between the start of the round, when frames are applied, and its end, when one is published.
      const computeMs = this.#machine.stepsMs(input.setting.localSteps);
      const roundMs = computeMs + (this.#codingMs?.(input.setting, computeMs) ?? 0);
      const end = trainer.begin(input, this.#clock.nowMs() + roundMs);
      await sleep(this.#clock, roundMs);
      const output = await end();
      if (output.frame !== null) this.#onPublished(output.frame.bytes);
      return { ...output, computeMs };
    });
  }

  evaluate(scope: EvaluationScope, swarmSamples: number): Promise<ReplicaScores> {
    return this.enqueue(async (trainer) => {
      const tookMs = this.#machine.evaluationMs();
      // Start the timer first, so that the order of simultaneous events does not depend on where the trainer runs.
      const over = sleep(this.#clock, tookMs);
      const scores = await trainer.evaluate(scope, swarmSamples, over);
      await over;
      return { ...scores, tookMs };
    });
  }
}
