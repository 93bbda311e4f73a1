import type {
  Adoption,
  ArrivedFrame,
  Drift,
  EvaluationScope,
  ReplicaInfo,
  ReplicaScores,
  RoundInput,
  RoundOutput,
  SumState,
} from '../../peer/replica/replica-host.ts';
import type { MadeSnapshot } from '../../protocols/snapshot/recent-snapshots.ts';
import type { Clock } from '../../src/support/clock.ts';
import type { BlockingCalls } from './blocking-calls.ts';
import { FramePacker } from './packed-frames.ts';
import type { EvaluationCall, RoundCall, TrainerCall, TrainerStart } from './trainers-thread.ts';
import type { VirtualTrainer } from './virtual-replica.ts';

export interface RemoteTrainerComponents {
  readonly calls: BlockingCalls;
  readonly clock: Clock;
}

/** A trainer in another thread, which computes rounds and scores while virtual time goes on, and answers all else at once. */
export class RemoteTrainer implements VirtualTrainer {
  readonly #calls: BlockingCalls;
  readonly #clock: Clock;
  readonly #number: number;
  readonly #packer = new FramePacker();
  readonly #info: ReplicaInfo;
  /** Frames to apply before anything else is done there. */
  #held: ArrivedFrame[] = [];
  /** What was wrong with frames, and is still to be told. */
  #drifts: readonly Drift[] = [];

  /** Throws what the constructor of `Trainer` throws. */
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
   * They go with the next call: a peer that waits for others takes each of their updates as it comes, and a call for each would take
   * longer than the round. What is wrong with them is told later, too.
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

  async ship(): Promise<Uint8Array> {
    return this.#answer('ship');
  }

  async rollBack(): Promise<void> {
    this.#answer('rollBack');
  }

  snapshot(): MadeSnapshot {
    return this.#answer('snapshot');
  }

  adopt(adoption: Adoption): readonly Drift[] {
    return this.#answer('adopt', adoption);
  }

  checkpoint(): Uint8Array {
    return this.#answer('checkpoint');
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
