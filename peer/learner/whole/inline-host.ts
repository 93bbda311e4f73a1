import type { EncodedSnapshot } from '../../../protocols/snapshot/recent-snapshots.ts';
import { Mutex } from '../../../src/support/mutex.ts';
import type { ReadableBytes } from '../../../src/support/spool.ts';
import type { CheckpointHead } from '../../checkpoint/checkpoint.ts';
import type { Adoption, ArrivedFrame, Drift, ReplicaInfo } from '../../replica/replica-host.ts';
import type { EvaluationScope } from '../learner.ts';
import type { LearnerHost, ReplicaScores, RoundInput, RoundOutput, SavedModel, SumState } from '../learner-host.ts';
import type { RoundRunner } from './round-runner.ts';

/** The `RoundRunner` methods that every host forwards unchanged. */
export type HostedRunner = Pick<
  RoundRunner,
  'info' | 'absorb' | 'sumState' | 'saveModel' | 'rollBack' | 'snapshot' | 'adopt' | 'checkpoint'
>;

/** Stores the contents of a model file. Returns the file's path, or null if it is not written to disk. */
export type StoreModel = (file: Uint8Array) => string | null;

/** Hosts a replica on the network thread, and runs its calls one at a time in order. */
export abstract class QueuedHost<Runner extends HostedRunner> implements LearnerHost {
  readonly #createRunner: (checkpoint: Uint8Array | null) => Runner;
  readonly #keepModel: StoreModel | undefined;
  #runner!: Runner;
  readonly #mutex = new Mutex();

  constructor(createRunner: (checkpoint: Uint8Array | null) => Runner, keepModel?: StoreModel) {
    this.#createRunner = createRunner;
    this.#keepModel = keepModel;
  }

  abstract round(input: RoundInput): Promise<RoundOutput>;
  abstract evaluate(scope: EvaluationScope, swarmSamples: number): Promise<ReplicaScores>;

  async start(checkpoint: ReadableBytes | null): Promise<ReplicaInfo> {
    this.#runner = this.#createRunner(checkpoint?.subarray(0, checkpoint.length) ?? null);
    return this.#runner.info();
  }

  absorb(arrived: readonly ArrivedFrame[]): Promise<readonly Drift[]> {
    return this.enqueue((runner) => runner.absorb(arrived));
  }

  sumState(): Promise<SumState> {
    return this.enqueue((runner) => runner.sumState());
  }

  saveModel(): Promise<SavedModel> {
    return this.enqueue(async (runner) => {
      const bytes = await runner.saveModel();
      return { file: this.#keepModel?.(bytes) ?? null, replicaBytes: bytes.length };
    });
  }

  rollBack(): Promise<void> {
    return this.enqueue((runner) => runner.rollBack());
  }

  snapshot(): Promise<EncodedSnapshot> {
    return this.enqueue((runner) => runner.snapshot());
  }

  adopt(adoption: Adoption): Promise<readonly Drift[]> {
    return this.enqueue((runner) => runner.adopt(adoption));
  }

  checkpoint(head: CheckpointHead): Promise<Uint8Array> {
    return this.enqueue((runner) => runner.checkpoint(head));
  }

  async stop(): Promise<void> {}

  protected enqueue<T>(call: (runner: Runner) => T | Promise<T>): Promise<T> {
    return this.#mutex.run(() => call(this.#runner));
  }
}

/** Hosts a learner on the network thread of a real (not simulated) peer. */
export class InlineHost extends QueuedHost<RoundRunner> {
  round(input: RoundInput): Promise<RoundOutput> {
    return this.enqueue(async (runner) => {
      // Yield to the event loop. Otherwise a synchronous learner would block all network I/O.
      await new Promise(setImmediate);
      return runner.round(input);
    });
  }

  evaluate(scope: EvaluationScope, swarmSamples: number): Promise<ReplicaScores> {
    return this.enqueue((runner) => runner.evaluate(scope, swarmSamples));
  }
}
