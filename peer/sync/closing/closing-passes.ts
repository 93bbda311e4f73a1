import { MAX_SPARSE_RATE, MIN_DENSE_RATE } from '../../../src/codecs/rate-encoder.ts';
import type { SwarmConfig } from '../../../src/config/swarm-config.ts';
import type { JobPool } from '../../../src/kernels/job-pool.ts';
import { partitionRange } from '../../../src/sum/delta.ts';
import { formatBytes, formatSeconds } from '../../../src/support/format.ts';
import { runInSlices } from '../../../src/support/sliced-task.ts';
import type { Clock } from '../../../src/system/clock.ts';
import { PeriodicTasks } from '../../../src/system/periodic-tasks.ts';
import type { Accumulator } from '../../accumulator/accumulator.ts';
import type { Engine } from '../../engine/engine.ts';
import type { PartitionSync } from '../partition-sync.ts';
import { LINEAR_PEERS } from '../rule/factors.ts';
import { type ResidualSurvey, type SurveyedPartition, surveyResidual } from './residual-survey.ts';

/** The passes stop when the unpublished fraction of the weight changes falls to this value or below. */
const NEGLIGIBLE = 0.01;
/** The peer warns if more than this fraction of its training is still unpublished at the end. */
const NOTICEABLE = 0.15;
/** The passes are allowed at least this much time, however short the run was. */
const FREE_MS = 5_000;
/**
 * The minimum time budget of a pass. Even after the deadline, each remaining partition is published, with as many bits
 * as fit in its share of this time.
 */
const MIN_PASS_MS = 500;
/**
 * The maximum bits per entry in a pass. A pass at this rate leaves about a tenth of the residual, which a further pass
 * may publish.
 */
const PASS_RATE = 4.125;
/**
 * If a pass leaves more than this fraction of the residual unpublished, the passes stop, unless the next pass could
 * send more bits per entry.
 */
const MAX_LEFT_BY_PASS = 0.9;
const PROGRESS_MS = 500;
export const SLOW_LINK_HINT = 'raise the budget if there is one, train for longer, or train fewer parameters';

export interface ClosingPassesComponents {
  readonly engine: Engine;
  readonly clock: Clock;
  readonly accumulator: Accumulator;
  readonly pool: JobPool;
  readonly pause: () => Promise<void>;
  readonly partitions: PartitionSync;
}

/**
 * Publishes what is left in the residual when a loop finishes. The passes may take as long as it would take to learn
 * the unpublished changes again: if 10% of the training is unpublished, they may take 10% of the training time.
 */
export class ClosingPasses {
  /** The fraction of this peer's training that is still in the residual, as last measured by `surveyResidual`. */
  unpublished = 0;
  readonly #components: ClosingPassesComponents;
  readonly #config: SwarmConfig;
  /** The time that the passes have taken on the link. A wait for a paused receiver does not count. */
  #spentMs = 0;
  #sentBytes = 0;

  constructor(components: ClosingPassesComponents, config: SwarmConfig) {
    this.#components = components;
    this.#config = config;
  }

  /**
   * @param limitMs The most time that the passes may take on the link.
   * @param limitHint Text for the warning, which tells the user how to raise that limit.
   */
  async run(limitMs: number, limitHint: string, signal: AbortSignal): Promise<void> {
    const { node, planner, rounds } = this.#components.engine;
    const isOver = () => signal.aborted || rounds.isStopped;
    const { reporter, metrics } = node;
    const trainedMs = metrics.counters.localSteps === 0 ? 0 : this.#components.engine.steps * planner.stepMs;
    const worthMs = () => FREE_MS + this.unpublished * trainedMs;
    let survey = await this.#survey();
    let before: (ResidualSurvey & { readonly rate: number }) | null = null;
    for (; !isOver(); survey = await this.#survey()) {
      const untilMs = Math.min(limitMs, worthMs());
      // `rate` is the bits per entry of the next pass. If it exceeds that of the last pass, continue even without
      // progress, because the last pass may have had too low a link estimate.
      const { rate } = planOf(survey.partitions, (untilMs - this.#spentMs) * this.#bytesPerMs);
      // A pass has made progress if either `unpublished` or `norm` has fallen. `unpublished` alone can stall, because
      // small tensors are quantized to zero until the large ones have shrunk.
      const isStuck: boolean =
        before !== null &&
        rate <= before.rate &&
        Math.min(survey.unpublished / before.unpublished, survey.norm / before.norm) > MAX_LEFT_BY_PASS;
      if (survey.unpublished <= NEGLIGIBLE || isStuck || this.#spentMs >= untilMs) break;
      before = { ...survey, rate };
      await this.#pass(survey, untilMs, signal);
    }
    this.#reportProgress(this.#sentBytes, this.#sentBytes);
    if (!isOver() && survey.unpublished > NOTICEABLE) {
      reporter.warn(
        'TRAINING_UNPUBLISHED',
        this.#explanation(survey, limitMs < worthMs() ? limitHint : SLOW_LINK_HINT),
      );
    }
  }

  async #survey(): Promise<ResidualSurvey> {
    const { accumulator, pool, pause, partitions } = this.#components;
    const shareOf = (tensor: number) => partitions.rule.finalShareOf(tensor);
    const { layout, exchange } = this.#config;
    const survey = await runInSlices(surveyResidual(accumulator, { layout, ...exchange, shareOf, pool }), pause);
    this.unpublished = survey.unpublished;
    return survey;
  }

  /**
   * Publishes each partition once. Recomputes the bit rate before each partition, because the link estimate keeps
   * improving.
   */
  async #pass({ partitions }: ResidualSurvey, untilMs: number, signal: AbortSignal): Promise<void> {
    const { engine, clock } = this.#components;
    const isOver = () => signal.aborted || engine.rounds.isStopped;
    const [startMs, startBytes] = [clock.nowMs(), this.#sentBytes];
    const spentMs = () => this.#spentMs + (this.#sentBytes - startBytes) / this.#bytesPerMs;
    let totalBytes = startBytes;
    // Report the bytes that have probably arrived, because a published update may take long to cross the link.
    const carriedBytes = () => Math.min(this.#sentBytes, startBytes + (clock.nowMs() - startMs) * this.#bytesPerMs);
    const progress = new PeriodicTasks(clock);
    progress.every(PROGRESS_MS, () => this.#reportProgress(carriedBytes(), 1 + Math.max(totalBytes, this.#sentBytes)));
    try {
      for (const [done, partition] of partitions.entries()) {
        await engine.uplink.awaitRoom(1, isOver, signal);
        if (isOver()) return;
        const rest = partitions.slice(done);
        const leftMs = Math.max(untilMs - spentMs(), (MIN_PASS_MS * rest.length) / partitions.length);
        const { rate, bytes } = planOf(rest, leftMs * this.#bytesPerMs);
        totalBytes = this.#sentBytes + bytes;
        this.#sentBytes += await this.#publish(partition, rate);
      }
      await engine.uplink.awaitRoom(0, isOver, signal);
      // Cap the estimated time at the elapsed time, in case the link is faster than estimated.
      this.#spentMs = Math.min(spentMs(), this.#spentMs + clock.nowMs() - startMs);
    } finally {
      progress.stop();
    }
  }

  /**
   * Publishes one partition, and returns the bytes sent. In a trusted swarm of more than `LINEAR_PEERS`, a sparse
   * update uses the dead-zone codec. Such a swarm can publish only a part of its residuals, and this codec gives small
   * tensors more bits per entry.
   */
  #publish({ index, tensorEntries }: SurveyedPartition, rate: number): Promise<number> {
    const { engine, partitions } = this.#components;
    const { exchange, layout, maxUpdateNorm } = this.#config;
    if (rate >= MAX_SPARSE_RATE || maxUpdateNorm !== null || engine.node.split.contributing() <= LINEAR_PEERS)
      return partitions.publishAt(index, { rate, isStreamed: false });
    // `rate` is in bits per entry of the changed tensors, but the dead-zone codec expects bits per entry of the whole
    // partition.
    const { low, high } = partitionRange(index, exchange.partitions, layout.size);
    return partitions.publishAt(index, { rate: (rate * tensorEntries) / (high - low), isStreamed: true });
  }

  get #bytesPerMs(): number {
    const { node, planner } = this.#components.engine;
    return node.members.live().length === 0 ? Number.POSITIVE_INFINITY : planner.sustainedBytesPerSecond / 1000;
  }

  #reportProgress(bytes: number, totalBytes: number): void {
    const transfer = { direction: 'upload', content: 'residual', member: null } as const;
    this.#components.engine.node.reporter.transferred(transfer, Math.round(bytes), Math.round(totalBytes));
  }

  #explanation({ unpublished, partitions }: ResidualSurvey, hint: string): string {
    const problem = `${Math.round(100 * unpublished)}% of what this peer has learned is not in the final model`;
    if (this.#config.maxUpdateNorm !== null)
      return `${problem}, because untrusted limits the size of updates; lower the learning rate`;
    const { bytes } = planOf(partitions, Number.POSITIVE_INFINITY);
    const cost = `${formatSeconds(bytes / this.#bytesPerMs / 1000)} at ${formatBytes(1000 * this.#bytesPerMs)}/s`;
    return `${problem}, because sending it would take another ${cost}; ${hint}`;
  }
}

/** Returns the highest useful rate at which the partitions take at most `allowedBytes`, and their size at that rate. */
function planOf(partitions: readonly SurveyedPartition[], allowedBytes: number): { rate: number; bytes: number } {
  const blockEntries = partitions.reduce((sum, each) => sum + each.blockEntries, 0);
  const dense = Math.min(PASS_RATE, (8 * allowedBytes) / blockEntries);
  if (dense >= MIN_DENSE_RATE) return { rate: dense, bytes: (dense * blockEntries) / 8 };
  const tensorEntries = partitions.reduce((sum, each) => sum + each.tensorEntries, 0);
  const sparse = Math.min(MAX_SPARSE_RATE, (8 * allowedBytes) / tensorEntries);
  return { rate: sparse, bytes: (sparse * tensorEntries) / 8 };
}
