import { type HostedRunner, type KeepModel, QueuedHost } from '../../peer/replica/inline-host.ts';
import type { EvaluationScope, ReplicaScores, RoundInput, RoundOutput } from '../../peer/replica/replica-host.ts';
import { type Clock, sleep } from '../../src/support/clock.ts';

/** Time that a simulated machine takes; the mathematics is real. */
export interface Machine {
  /** Of the next gradient steps, together. */
  stepsMs(count: number): number;
  evaluationMs(): number;
}

/** What a simulated peer learns with: a `Trainer`, or one in another thread. */
export interface VirtualTrainer extends HostedRunner {
  /**
   * A round whose steps take until `endMs`. What arrived is applied as of now; what is given back trains and publishes, and
   * is called at the end.
   */
  begin(input: RoundInput, endMs: number): () => Promise<RoundOutput>;
  /** The scores are not needed before `over`. */
  evaluate(scope: EvaluationScope, swarmSamples: number, over: Promise<void>): Promise<ReplicaScores>;
}

export interface VirtualReplicaInit {
  readonly clock: Clock;
  readonly machine: Machine;
  /** Sees every frame as it is published. */
  readonly onPublished?: (frame: Uint8Array) => void;
  /** Takes the file that the peer ships, and tells where it will be; left out, nobody wants it. */
  readonly keepShipped?: KeepModel;
}

/** The replica side of a simulated peer, on virtual time: what it takes is the machine's to say, wherever it is computed. */
export class VirtualReplica extends QueuedHost<VirtualTrainer> {
  readonly #clock: Clock;
  readonly #machine: Machine;
  readonly #onPublished: (frame: Uint8Array) => void;

  constructor(createTrainer: (checkpoint: Uint8Array | null) => VirtualTrainer, init: VirtualReplicaInit) {
    super(createTrainer, init.keepShipped);
    this.#clock = init.clock;
    this.#machine = init.machine;
    this.#onPublished = init.onPublished ?? (() => {});
  }

  round(input: RoundInput): Promise<RoundOutput> {
    return this.enqueue(async (trainer) => {
      // Time passes between the start of the round, when frames are applied, and its end, when one is published.
      const computeMs = this.#machine.stepsMs(input.setting.localSteps);
      const end = trainer.begin(input, this.#clock.nowMs() + computeMs);
      await sleep(this.#clock, computeMs);
      const output = await end();
      if (output.frame !== null) this.#onPublished(output.frame.bytes);
      return { ...output, computeMs };
    });
  }

  evaluate(scope: EvaluationScope, swarmSamples: number): Promise<ReplicaScores> {
    return this.enqueue(async (trainer) => {
      const tookMs = this.#machine.evaluationMs();
      // Counted from before: its place among the events of one instant must not depend on how it is computed.
      const over = sleep(this.#clock, tookMs);
      const scores = await trainer.evaluate(scope, swarmSamples, over);
      await over;
      return { ...scores, tookMs };
    });
  }
}
