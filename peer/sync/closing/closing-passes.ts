import { MAX_SPARSE_RATE, MIN_DENSE_RATE } from '../../../src/codecs/rate-encoder.ts';
import type { SwarmConfig } from '../../../src/config/swarm-config.ts';
import type { JobPool } from '../../../src/kernels/job-pool.ts';
import { partitionRange } from '../../../src/sum/delta.ts';
import { formatBytes, formatSeconds } from '../../../src/support/format.ts';
import { runInSlices } from '../../../src/support/sliced-task.ts';
import type { Clock } from '../../../src/system/clock.ts';
import { PeriodicTasks } from '../../../src/system/periodic-tasks.ts';
import type { Accumulator } from '../../accumulator/vectors/accumulator.ts';
import {
  type ResidualSurvey,
  type SurveyedPartition,
  surveyResidual,
} from '../../accumulator/vectors/residual-survey.ts';
import type { Engine } from '../../engine/engine.ts';
import type { PartitionSync } from '../partition-sync.ts';
import { LINEAR_PEERS } from '../rule/factors.ts';
import type { Piece } from './upload-pacer.ts';

/** The passes stop at this unpublished fraction of the weight changes. Near a minimum, the loss grows with its square. */
const NEGLIGIBLE = 0.01;
/**
 * The same for sampling noise, which the rule has been dropping all along. Publishing it down to `NEGLIGIBLE` would take
 * hundreds of steps on a slow link.
 */
const NEGLIGIBLE_NOISE = 0.15;
/** A pass over noise may take this long, in addition to the time in which the loop could learn it again. */
const FREE_MS = 1_000;
/**
 * The minimum time budget of a pass. Even after the deadline, each remaining partition is published, with as many bits
 * as fit in its share of this time.
 */
const MIN_PASS_MS = 250;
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
/** A pass aims a little below `NEGLIGIBLE`, so that it does not just miss it. */
const AIM = 0.75 * NEGLIGIBLE;
const PROGRESS_MS = 500;

export interface ClosingLimit {
  /** The time on the link that the user's timeout leaves for the passes. Infinite if there is none. */
  readonly hardMs: number;
  /** The advice in the warning if that time runs out. */
  readonly hint: string;
}

interface Stage extends Pick<ClosingLimit, 'hardMs'> {
  /** The unpublished fraction after which no further pass follows. */
  readonly goal: number;
  /** Returns the time on the link by which a pass should end. */
  readonly untilMs: (pass: number) => number;
}

export interface ClosingPassesComponents {
  readonly engine: Engine;
  readonly clock: Clock;
  readonly accumulator: Accumulator;
  readonly pool: JobPool;
  readonly pause: () => Promise<void>;
  readonly partitions: PartitionSync;
}

/** Publishes what is left in the residual when a loop finishes, until the rest is negligible or the time is up. */
export class ClosingPasses {
  readonly #components: ClosingPassesComponents;
  readonly #config: SwarmConfig;
  /** The time that the passes have taken on the link. A wait for a paused receiver does not count. */
  #spentMs = 0;
  #sentBytes = 0;
  /** The fractions of this peer's training that were in the residual at the last survey, and that were dropped as noise. */
  #left = 0;
  #dropped = 0;

  constructor(components: ClosingPassesComponents, config: SwarmConfig) {
    this.#components = components;
    this.#config = config;
  }

  /** The fraction of this peer's training that it has not published. */
  get unpublished(): number {
    return Math.hypot(this.#left, this.#dropped);
  }

  async run({ hardMs, hint }: ClosingLimit, signal: AbortSignal): Promise<void> {
    const { engine, accumulator, partitions } = this.#components;
    const { noisyRanges } = partitions.rule;
    let survey = await this.#survey();
    if (noisyRanges.length > 0) {
      const untilMs = (pass: number) => this.#spentMs + 2 ** pass * this.#worthMs();
      survey = await this.#passes(survey, { goal: NEGLIGIBLE_NOISE, hardMs, untilMs }, signal);
      if (survey.unpublished <= NEGLIGIBLE_NOISE) {
        const before = survey.unpublished;
        for (const range of noisyRanges) accumulator.scaleResidual(0, range);
        survey = await this.#survey();
        this.#dropped = Math.sqrt(Math.max(0, before ** 2 - survey.unpublished ** 2));
      }
    }
    survey = await this.#passes(survey, { goal: NEGLIGIBLE, hardMs, untilMs: () => hardMs }, signal);
    this.#reportProgress(this.#sentBytes, this.#sentBytes);
    if (!signal.aborted && !engine.rounds.isStopped && survey.unpublished > NEGLIGIBLE)
      engine.node.reporter.warn('TRAINING_UNPUBLISHED', this.#explanation(survey, hint));
  }

  /** Makes passes until one has reached the goal, and returns the last survey. */
  async #passes(first: ResidualSurvey, { goal, hardMs, untilMs }: Stage, signal: AbortSignal): Promise<ResidualSurvey> {
    const { rounds } = this.#components.engine;
    let survey = first;
    let before: (ResidualSurvey & { readonly rate: number }) | null = null;
    for (let pass = 0; !signal.aborted && !rounds.isStopped && this.#spentMs < hardMs; pass++) {
      const endMs = Math.min(hardMs, untilMs(pass));
      // `rate` is the bits per entry of the next pass. If it exceeds that of the last pass, continue even without
      // progress, because the last pass may have had too low a link estimate.
      const { rate } = this.#plan(survey.partitions, endMs - this.#spentMs);
      // A pass has made progress if either `unpublished` or `norm` has fallen. `unpublished` alone can stall, because
      // small tensors are quantized to zero until the large ones have shrunk.
      const isStuck: boolean =
        before !== null &&
        rate <= before.rate &&
        Math.min(survey.unpublished / before.unpublished, survey.norm / before.norm) > MAX_LEFT_BY_PASS;
      if (survey.unpublished <= (pass === 0 ? NEGLIGIBLE : goal) || isStuck) break;
      before = { ...survey, rate: Math.min(rate, await this.#pass(survey, endMs, signal)) };
      survey = await this.#survey();
    }
    return survey;
  }

  /** The time that the rest is worth. Below `NEGLIGIBLE_NOISE`, it shrinks with the square, as the effect on the loss does. */
  #worthMs(): number {
    const { node, planner, steps } = this.#components.engine;
    const trainedMs = node.metrics.counters.localSteps === 0 ? 0 : steps * planner.stepMs;
    return (FREE_MS + this.#left * trainedMs) * Math.min(1, this.#left / NEGLIGIBLE_NOISE) ** 2;
  }

  /** Plans the rest of a pass, which may take this long, with no more bits than it needs to reach `AIM`. */
  #plan(rest: readonly SurveyedPartition[], ms: number) {
    // A sparse pass would hardly shrink a residual that lies in a few rows. Dense ones have whole bits.
    const extraBits = Math.max(0, Math.ceil(PASS_RATE * Math.log10(this.#left / AIM) - MIN_DENSE_RATE));
    return planOf(rest, Math.max(0, ms) * this.#bytesPerMs || 0, MIN_DENSE_RATE + extraBits);
  }

  async #survey(): Promise<ResidualSurvey> {
    const { accumulator, pool, pause, partitions } = this.#components;
    const shareOf = (tensor: number) => partitions.rule.finalShareOf(tensor);
    const { layout, exchange } = this.#config;
    const survey = await runInSlices(surveyResidual(accumulator, { layout, ...exchange, shareOf, pool }), pause);
    this.#left = survey.unpublished;
    return survey;
  }

  /**
   * Publishes each partition once. Recomputes the bit rate before each piece, because the link estimate keeps
   * improving. Returns the rate of the last piece.
   */
  async #pass({ partitions }: ResidualSurvey, endMs: number, signal: AbortSignal): Promise<number> {
    const { engine, clock } = this.#components;
    const { pacer } = this.#components.partitions;
    const isOver = () => signal.aborted || engine.rounds.isStopped;
    const [startMs, startBytes] = [clock.nowMs(), this.#sentBytes];
    const spentMs = () => this.#spentMs + (this.#sentBytes - startBytes) / this.#bytesPerMs;
    let [totalBytes, lastRate] = [startBytes, 0];
    // Report the bytes that have probably arrived, because a published update may take long to cross the link.
    const carriedBytes = () => Math.min(this.#sentBytes, startBytes + (clock.nowMs() - startMs) * this.#bytesPerMs);
    using progress = new PeriodicTasks(clock);
    progress.every(PROGRESS_MS, () => this.#reportProgress(carriedBytes(), 1 + Math.max(totalBytes, this.#sentBytes)));
    for (const [k, partition] of partitions.entries()) {
      for (let done = 0; done < 1;) {
        await engine.uplink.awaitRoom(1, isOver, signal);
        if (isOver()) return lastRate;
        const rest = [partOf(partition, 1 - done), ...partitions.slice(k + 1)];
        const leastMs = (MIN_PASS_MS * (rest.length - done)) / partitions.length;
        const { rate, bytes } = this.#plan(rest, Math.max(endMs - spentMs(), leastMs));
        [totalBytes, lastRate] = [this.#sentBytes + bytes, rate];
        const isAlone = engine.node.members.live().length === 0;
        const wholeBytes = isAlone ? 0 : bytesOf([partition], rate);
        const { piece, share } = pacer.next(partition.index, done, wholeBytes, engine.planner.budgetedBytesPerSecond);
        const sentBytes = await this.#publish(partition, piece, rate);
        pacer.sent(sentBytes);
        this.#sentBytes += sentBytes;
        done += share;
      }
    }
    await engine.uplink.awaitRoom(0, isOver, signal);
    // Cap the estimated time at the elapsed time, in case the link is faster than estimated.
    this.#spentMs = Math.min(spentMs(), this.#spentMs + clock.nowMs() - startMs);
    return lastRate;
  }

  /**
   * Publishes a piece of a partition, and returns the bytes sent. In a trusted swarm of more than `LINEAR_PEERS`, a sparse
   * update uses the dead-zone codec. Such a swarm can publish only a part of its residuals, and this codec gives small
   * tensors more bits per entry.
   */
  #publish({ index, tensorEntries }: SurveyedPartition, piece: Piece, rate: number): Promise<number> {
    const { engine, partitions } = this.#components;
    const { exchange, layout, maxUpdateNorm } = this.#config;
    if (rate >= MAX_SPARSE_RATE || maxUpdateNorm !== null || engine.node.split.contributing() <= LINEAR_PEERS)
      return partitions.publishAt(piece, { rate, isStreamed: false });
    // `rate` is in bits per entry of the changed tensors, but the dead-zone codec expects bits per entry of the whole
    // partition.
    const { low, high } = partitionRange(index, exchange.partitions, layout.size);
    return partitions.publishAt(piece, { rate: (rate * tensorEntries) / (high - low), isStreamed: true });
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

/**
 * Returns the highest useful rate up to `maxRate` at which the partitions take at most `allowedBytes`, and their size
 * at that rate.
 */
function planOf(
  partitions: readonly SurveyedPartition[],
  allowedBytes: number,
  maxRate = PASS_RATE,
): { rate: number; bytes: number } {
  const rateUpTo = (most: number) => Math.min(most, maxRate, (most * allowedBytes) / bytesOf(partitions, most));
  const dense = rateUpTo(PASS_RATE);
  const rate = dense >= MIN_DENSE_RATE ? dense : rateUpTo(MAX_SPARSE_RATE);
  return { rate, bytes: bytesOf(partitions, rate) };
}

/** A dense update skips unchanged blocks, and a sparse one unchanged tensors. */
function bytesOf(partitions: readonly SurveyedPartition[], rate: number): number {
  const entries = rate >= MIN_DENSE_RATE ? 'blockEntries' : 'tensorEntries';
  return (rate * partitions.reduce((sum, each) => sum + each[entries], 0)) / 8;
}

function partOf({ index, blockEntries, tensorEntries }: SurveyedPartition, share: number): SurveyedPartition {
  return { index, blockEntries: share * blockEntries, tensorEntries: share * tensorEntries };
}
