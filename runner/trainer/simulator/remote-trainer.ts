import type { CheckpointHead } from '../../../peer/checkpoint/checkpoint.ts';
import type { EvaluationScope } from '../../../peer/learner/learner.ts';
import type { ReplicaScores, RoundInput, RoundOutput, SumState } from '../../../peer/learner/learner-host.ts';
import type { Adoption, ArrivedFrame, Drift, ReplicaInfo } from '../../../peer/replica/replica-host.ts';
import type { EncodedSnapshot } from '../../../protocols/snapshot/recent-snapshots.ts';
import type { Clock } from '../../../src/support/clock.ts';
import type { VirtualTrainer } from '../../simulator/virtual-replica.ts';
import type { BlockingCalls } from './blocking-calls.ts';
import { FramePacker } from './packed-frames.ts';
import type { EvaluationCall, RoundCall, TrainerCall, TrainerStart } from './trainers-thread.ts';

export interface RemoteTrainerComponents {
  readonly calls: BlockingCalls;
  readonly clock: Clock;
}

/**
 * A proxy for a trainer in another thread. Rounds and evaluations run in parallel with the simulation; all other calls
 * block until they are answered.
 */
export class RemoteTrainer implements VirtualTrainer {
  readonly #calls: BlockingCalls;
  readonly #clock: Clock;
  readonly #number: number;
  readonly #packer = new FramePacker();
  readonly #info: ReplicaInfo;
  /** Buffered frames, which the trainer must apply before it handles the next call. */
  #held: ArrivedFrame[] = [];
  /** Fingerprint mismatches that have not been returned to the caller yet. */
  #drifts: readonly Drift[] = [];

  /** Rethrows any error from creating the trainer in its thread. */
  constructor({ calls, clock }: RemoteTrainerComponents, number: number, start: TrainerStart) {
    this.#calls = calls;
    this.#clock = clock;
    this.#number = number;
    this.#info = this.#answer('start', start);
  }

  info(): ReplicaInfo {
    return this.#info;
  }

  begin({ arrived, ...input }: RoundInput, endMs: number): () => Promise<RoundOutput> {
    const all = this.#takeHeld().concat(arrived);
    const round: RoundCall = { input, arrived: this.#packer.pack(all), endMs };
    const id = this.#ask('round', round, endMs);
    return async () => {
      const output = this.#calls.answerTo(id) as RoundOutput;
      return { ...output, drifts: [...this.#takeDrifts(), ...output.drifts] };
    };
  }

  /**
   * Buffers frames until the next call. A waiting peer absorbs updates one by one, and a cross-thread call for each
   * would cost more than the round itself. Any drift that they cause is therefore returned by a later call.
   */
  absorb(arrived: readonly ArrivedFrame[]): readonly Drift[] {
    this.#held.push(...arrived);
    return this.#takeDrifts();
  }

  async evaluate(scope: EvaluationScope, swarmSamples: number, over: Promise<void>): Promise<ReplicaScores> {
    const id = this.#ask('evaluate', { scope, swarmSamples } satisfies EvaluationCall, this.#clock.nowMs());
    await over;
    return this.#calls.answerTo(id) as ReplicaScores;
  }

  sumState(): SumState {
    return this.#answer('sumState');
  }

  async saveModel(): Promise<Uint8Array> {
    return this.#answer('saveModel');
  }

  async rollBack(): Promise<void> {
    this.#answer('rollBack');
  }

  snapshot(): EncodedSnapshot<Uint8Array> {
    return this.#answer('snapshot');
  }

  adopt(adoption: Adoption): readonly Drift[] {
    return this.#answer('adopt', adoption);
  }

  checkpoint(head: CheckpointHead): Uint8Array {
    return this.#answer('checkpoint', head);
  }

  #answer<T>(method: string, argument?: unknown): T {
    return this.#calls.answerTo(this.#ask(method, argument, this.#clock.nowMs())) as T;
  }

  #takeHeld(): ArrivedFrame[] {
    const held = this.#held;
    this.#held = [];
    return held;
  }

  #takeDrifts(): readonly Drift[] {
    const drifts = this.#drifts;
    this.#drifts = [];
    return drifts;
  }

  #ask(method: string, argument: unknown, dueMs: number): number {
    const held = this.#takeHeld();
    if (held.length > 0) this.#drifts = [...this.#drifts, ...this.#answer<Drift[]>('absorb', this.#packer.pack(held))];
    const call: TrainerCall<unknown> = { trainer: this.#number, atMs: this.#clock.nowMs(), argument };
    return this.#calls.ask({ method, argument: call, dueMs });
  }
}
