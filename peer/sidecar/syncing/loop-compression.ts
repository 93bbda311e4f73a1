import { createHash } from 'node:crypto';
import type { ReplicaCompressor } from '../../../src/compression/named/replica-compressor.ts';
import { ALTERNATE_TO, compressionProgress, REFRESHES } from '../../../src/compression/schedule.ts';
import { runInSlices } from '../../../src/support/sliced-task.ts';
import { bytesOf } from '../../accumulator/region.ts';
import type { EventReporter } from '../../events/event-reporter.ts';
import { CHUNK_VALUES, type LoopWeights } from '../../sync/loop-weights.ts';
import type { LoopSchedule } from '../loop-schedule.ts';

export interface LoopCompressionComponents {
  readonly compressor: ReplicaCompressor;
  readonly weights: LoopWeights;
  readonly schedule: LoopSchedule;
  readonly reporter: EventReporter;
  /** Lets the network and the user's loop run. */
  readonly pause: () => Promise<void>;
}

/** What distinguishes a peer's final weights from the shared ones. */
export interface CompressedReplica {
  /** The SHA-256 of the trainable weights, in hexadecimal. */
  readonly digest: string;
  /** The fraction of them that is zero. */
  readonly sparsity: number;
  readonly bits: number | null;
}

/** Refreshes the masks and levels of an own loop's replica on the swarm's schedule, beside its training. */
export class LoopCompression {
  readonly #components: LoopCompressionComponents;
  readonly #parameters: number;
  #refreshedAt = -1;
  #running: Promise<void> | null = null;

  constructor(components: LoopCompressionComponents, parameters: number) {
    this.#components = components;
    this.#parameters = parameters;
  }

  /** Whether the loop trains on its final sparsity and bits, and no longer on the dense weights. */
  get isComplete(): boolean {
    const { compressor, weights } = this.#components;
    return this.#progress >= (weights.phase.isMixed ? ALTERNATE_TO : compressor.endsAt);
  }

  /** Call after each sync. A refresh that is due while another runs waits for a later sync. */
  async refreshIfDue(): Promise<void> {
    const { compressor, pause } = this.#components;
    const progress = this.#progress;
    const due = Math.floor(progress * REFRESHES);
    if (this.#running !== null || progress < compressor.startsAt || due <= this.#refreshedAt) return;
    this.#refreshedAt = due;
    this.#running = runInSlices(compressor.refresh(progress), pause);
    await this.#running;
    this.#running = null;
  }

  /** Call once the shared weights are final. It completes the schedule, if the run has ended early. */
  async conclude(): Promise<CompressedReplica> {
    const { compressor, weights, reporter, pause } = this.#components;
    await this.#running;
    if (!this.isComplete) {
      const problem = 'the run ended before the replica was fully compressed, so the rest was done without training';
      reporter.warn(
        'COMPRESSION_UNFINISHED',
        `${problem}; for a better replica, pass a max_steps that the run reaches`,
      );
    }
    await runInSlices(compressor.refresh(1), pause);
    const hash = createHash('sha256');
    let zeros = 0;
    for (let offset = 0; offset < this.#parameters; offset += CHUNK_VALUES) {
      const values = weights.final(offset, Math.min(CHUNK_VALUES, this.#parameters - offset));
      for (let i = 0; i < values.length; i++) zeros += +(values[i] === 0);
      hash.update(bytesOf(values));
      await pause();
    }
    return { digest: hash.digest('hex'), sparsity: zeros / this.#parameters, bits: compressor.plan.bits };
  }

  get #progress(): number {
    const { progress, terms } = this.#components.schedule;
    return compressionProgress(Math.min(1, progress.steps / terms.maxSteps), this.#components.weights.phase.isMixed);
  }
}
