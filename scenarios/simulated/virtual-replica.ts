import type {
  Adoption,
  ArrivedFrame,
  Drift,
  EvaluationScope,
  ReplicaHost,
  ReplicaInfo,
  ReplicaScores,
  RoundInput,
  RoundOutput,
  Shipped,
  Snapshot,
} from '../../peer/replica/replica-host.ts';
import type { Trainer } from '../../peer/replica/trainer.ts';
import type { MadeImage } from '../../protocols/replica/recent-images.ts';
import { type Clock, sleep } from '../../src/support/clock.ts';

/** Time that a simulated machine takes; the mathematics is real. */
export interface Machine {
  /** Of the next gradient steps, together. */
  stepsMs(count: number): number;
  evaluationMs(): number;
}

/** What a simulated peer learns with: a `Trainer`, or one in another thread. */
export interface VirtualTrainer
  extends Pick<Trainer, 'info' | 'absorb' | 'snapshot' | 'ship' | 'rollBack' | 'image' | 'adopt' | 'checkpoint'> {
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
  readonly keepShipped?: (file: Uint8Array) => string | null;
}

/** The replica side of a simulated peer, on virtual time: what it takes is the machine's to say, wherever it is computed. */
export class VirtualReplica implements ReplicaHost {
  readonly #createTrainer: (checkpoint: Uint8Array | null) => VirtualTrainer;
  readonly #clock: Clock;
  readonly #machine: Machine;
  readonly #onPublished: (frame: Uint8Array) => void;
  readonly #keepShipped: (file: Uint8Array) => string | null;
  #trainer!: VirtualTrainer;
  #last: Promise<unknown> = Promise.resolve();

  constructor(createTrainer: (checkpoint: Uint8Array | null) => VirtualTrainer, init: VirtualReplicaInit) {
    this.#createTrainer = createTrainer;
    this.#clock = init.clock;
    this.#machine = init.machine;
    this.#onPublished = init.onPublished ?? (() => {});
    this.#keepShipped = init.keepShipped ?? (() => null);
  }

  /** What the replicas of a simulation need is there. */
  async prepare(): Promise<void> {}

  async start(checkpoint: Uint8Array | null): Promise<ReplicaInfo> {
    this.#trainer = this.#createTrainer(checkpoint);
    return this.#trainer.info();
  }

  round(input: RoundInput): Promise<RoundOutput> {
    return this.#next(async (trainer) => {
      // Time passes between the start of the round, when frames are applied, and its end, when one is published.
      const computeMs = this.#machine.stepsMs(input.setting.localSteps);
      const end = trainer.begin(input, this.#clock.nowMs() + computeMs);
      await sleep(this.#clock, computeMs);
      const output = await end();
      if (output.frame !== null) this.#onPublished(output.frame.bytes);
      return { ...output, computeMs };
    });
  }

  absorb(arrived: readonly ArrivedFrame[]): Promise<readonly Drift[]> {
    return this.#next((trainer) => trainer.absorb(arrived));
  }

  evaluate(scope: EvaluationScope, swarmSamples: number): Promise<ReplicaScores> {
    return this.#next(async (trainer) => {
      const tookMs = this.#machine.evaluationMs();
      // Counted from before: its place among the events of one instant must not depend on how it is computed.
      const over = sleep(this.#clock, tookMs);
      const scores = await trainer.evaluate(scope, swarmSamples, over);
      await over;
      return { ...scores, tookMs };
    });
  }

  snapshot(): Promise<Snapshot> {
    return this.#next((trainer) => trainer.snapshot());
  }

  ship(): Promise<Shipped> {
    return this.#next(async (trainer) => {
      const bytes = await trainer.ship();
      return { file: this.#keepShipped(bytes), replicaBytes: bytes.length };
    });
  }

  rollBack(): Promise<void> {
    return this.#next((trainer) => trainer.rollBack());
  }

  image(): Promise<MadeImage> {
    return this.#next((trainer) => trainer.image());
  }

  adopt(adoption: Adoption): Promise<readonly Drift[]> {
    return this.#next((trainer) => trainer.adopt(adoption));
  }

  checkpoint(): Promise<Uint8Array> {
    return this.#next((trainer) => trainer.checkpoint());
  }

  async stop(): Promise<void> {}

  /** Calls are answered in their order, as a thread does. */
  #next<T>(answer: (trainer: VirtualTrainer) => T | Promise<T>): Promise<T> {
    const next = this.#last.then(() => answer(this.#trainer));
    this.#last = next.catch(() => {});
    return next;
  }
}
