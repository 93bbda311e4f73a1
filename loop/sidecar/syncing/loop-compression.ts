import { createHash } from 'node:crypto';
import { CHUNK_VALUES, type ReplicaWeights } from '../../../peer/accumulator/vectors/replica-weights.ts';
import type { SwarmNode } from '../../../peer/engine/swarm-node.ts';
import { hasOtherReplicas } from '../../../peer/sync/replica-schedule.ts';
import type { ReplicaCompressor } from '../../../src/compression/named/replica-compressor.ts';
import {
  ALTERNATE_TO,
  compressionProgress,
  PRUNE_TO,
  QUANTIZE_FROM,
  QUANTIZED_FROM,
  REFRESHES,
  recoverySteps,
} from '../../../src/compression/schedule.ts';
import { countZeros } from '../../../src/kernels/masks.ts';
import type { Range } from '../../../src/sum/delta.ts';
import { asBytes } from '../../../src/support/bytes.ts';
import { runInSlices } from '../../../src/support/sliced-task.ts';
import type { LoopSchedule } from '../loop-schedule.ts';

export interface LoopCompressionComponents {
  readonly compressor: ReplicaCompressor;
  readonly weights: ReplicaWeights;
  readonly schedule: LoopSchedule;
  readonly node: SwarmNode;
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
  /** The progress at the last refresh. */
  #refreshedAt = -1;
  #syncedSinceRefresh = 0;
  /** Whether this process has joined after compression began. */
  #isLate = false;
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

  /**
   * Whether neither this process nor the other peers have trained with this compression, although it is due. The replica
   * then ends with the dense weights.
   */
  get isUntried(): boolean {
    const { node, compressor } = this.#components;
    return this.isNew && hasOtherReplicas(node.members, compressor.bitsPerWeight);
  }

  /** Call once the peer has joined. */
  begin(): Promise<void> {
    this.#isLate = this.#progress >= this.#components.compressor.startsAt;
    return this.#refreshIfDue();
  }

  /** Call after each sync, with its range. */
  afterSync({ low, high }: Range): Promise<void> {
    this.#syncedSinceRefresh += high - low;
    return this.#refreshIfDue();
  }

  /**
   * Call before the last upload. A lone peer syncs rarely, and its loop relies on the weights that have regrown since.
   * If its run ends early, it therefore keeps its weights as they are.
   */
  beginLast(isAlone: boolean): void {
    this.#components.weights.keepsLast = isAlone && this.#isPruned && !this.#isTrained;
  }

  /**
   * Call once the shared weights are final. If the run has ended early, the replica keeps only the compression that the
   * loop has trained with. Returns null if that is none.
   */
  async conclude(): Promise<CompressedReplica | null> {
    const { compressor, weights, node, pause } = this.#components;
    await this.#running;
    const { isUntried } = this;
    const [isTrained, isPruned] = [this.#isTrained && !isUntried, this.#isPruned && !isUntried];
    // A new mask may be from weights that still lacked updates. The final weights show which the swarm has trained.
    if (this.isNew) compressor.relax(false);
    if (isTrained) await runInSlices(compressor.refresh(1), pause);
    else {
      if (isPruned && this.isNew) await runInSlices(compressor.refresh(this.#progress), pause);
      compressor.relax(isPruned);
      const form = isPruned ? 'is only pruned as far as it has trained' : 'stays dense';
      const [cause, hint] = isUntried
        ? ['this peer joined too late to train with its compression', 'continue the run with a higher max_steps']
        : ['the run ended before the compression schedule did', 'pass a max_steps that the run reaches'];
      node.reporter.warn('COMPRESSION_UNFINISHED', `${cause}, so the replica ${form}, and its file is larger; ${hint}`);
      if (!isPruned) return null;
    }
    const hash = createHash('sha256');
    let zeros = 0;
    for (let offset = 0; offset < this.#parameters; offset += CHUNK_VALUES) {
      const values = weights.final(offset, Math.min(CHUNK_VALUES, this.#parameters - offset));
      zeros += countZeros(values);
      hash.update(asBytes(values));
      await pause();
    }
    return {
      digest: hash.digest('hex'),
      sparsity: zeros / this.#parameters,
      bits: isTrained ? compressor.plan.bits : null,
    };
  }

  /**
   * A refresh that is due while another runs waits for a later sync. The loop gets each weight once per pass, so more
   * refreshes than that would be wasted, except for those that begin a stage of the schedule.
   */
  async #refreshIfDue(): Promise<void> {
    const { compressor, pause } = this.#components;
    const [before, progress] = [this.#refreshedAt, this.#progress];
    if (this.#running !== null || progress < compressor.startsAt) return;
    const beginsStage = [compressor.startsAt, PRUNE_TO, QUANTIZE_FROM].some((at) => before < at && at <= progress);
    const isDue = Math.floor(progress * REFRESHES) > Math.floor(before * REFRESHES);
    if (!beginsStage && !(isDue && this.#syncedSinceRefresh >= this.#parameters)) return;
    this.#refreshedAt = progress;
    this.#syncedSinceRefresh = 0;
    this.#running = runInSlices(compressor.refresh(progress), pause);
    await this.#running;
    this.#running = null;
  }

  /** Whether this process has compressed the weights all at once, and has hardly trained since. */
  get isNew(): boolean {
    const { node, schedule } = this.#components;
    return this.#isLate && node.metrics.counters.localSteps < recoverySteps(schedule.terms.maxSteps);
  }

  get #isDense(): boolean {
    return this.#components.weights.phase.isDense && !this.isComplete;
  }

  get #isPruned(): boolean {
    return !this.#isDense && this.#components.compressor.plan.density < 1 && this.#refreshedAt >= 0;
  }

  /** Whether the run has gone on for a while with the final sparsity and bits. */
  get #isTrained(): boolean {
    const { plan, endsAt } = this.#components.compressor;
    return !this.#isDense && this.#progress >= (plan.bits === null ? endsAt : QUANTIZED_FROM);
  }

  get #progress(): number {
    const { progress, terms } = this.#components.schedule;
    return compressionProgress(Math.min(1, progress.steps / terms.maxSteps), this.#components.weights.phase.isMixed);
  }
}
