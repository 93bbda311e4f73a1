import { addInUnits, type Delta, deltaNorm } from '../../../src/sum/delta.ts';
import { diverged } from '../../../src/sum/fixed-point.ts';
import { MurmurError } from '../../../src/support/errors.ts';
import { formatCount } from '../../../src/support/format.ts';
import type { Accumulator } from '../vectors/accumulator.ts';
import { overflows } from '../vectors/weight-range.ts';
import { type BatchLosses, type LossProbe, typicalLoss } from './loss-probe.ts';
import { Probation } from './probation.ts';

/** An update is probed (its effect on the loss is measured) if its norm exceeds the recent peak norm by this factor. */
const SPIKE_FACTOR = 5;
/** An update is also probed if its norm exceeds this fraction of the initial weights' norm. */
const LARGE_FRACTION = 0.1;
/** The peak norm decays by this factor with each pass over all partitions. */
const PEAK_DECAY = 0.9;
/** One update can raise the peak norm by at most this factor. */
const PEAK_GROWTH = 1.25;
/**
 * The maximum increase in reference loss over consecutive probed updates, as a log ratio. It allows a doubling, which
 * noisy but healthy training sometimes causes.
 */
const MAX_HARM = Math.LN2;
/** A stricter `MAX_HARM` that applies to a spike in the norm, and during probation. */
const MAX_SUSPECT_HARM = 0.03;
/** Added to both terms of a loss ratio, so that small changes in a near-zero loss are ignored. */
const LOSS_MARGIN = 0.1;
/**
 * The training loss counts as exploded if it is `factor` times both its running mean and the reference loss. Its total
 * over the round must also exceed `sum`, which is more than a few hard samples can cause.
 */
const LOSS_EXPLOSION = { factor: 10, sum: 1000 };
const LOSS_SMOOTHING = 0.9;

/** Without a probe, a step is discarded if it exceeds the recent peak by this factor. The peak decays with each check. */
const STEP_SPIKE_FACTOR = 10;
export const STEP_PEAK_DECAY = 0.99;
/** One accepted step can raise the peak by at most this factor, so that a harmless spike does not hide the next. */
const STEP_PEAK_GROWTH = 2;

/** A rejection that does not count as a divergence, for example because the harm is within the noise of training. */
class MildRejection extends MurmurError {}

interface LossChange {
  readonly before: number;
  readonly after: number;
}

/**
 * Keeps a diverging peer from corrupting the shared sum. A published update cannot be withdrawn, so the sender checks
 * it first. Checking a typical update costs one norm. An unusually large update is probed with a few forward passes.
 */
export class UpdateGuard {
  readonly #accumulator: Accumulator;
  readonly #lossProbe: LossProbe | null;
  readonly #isOff: boolean;
  readonly #largeNorm: number;
  #peakNorm: number | null = null;
  #meanLoss = 0;
  /** The log ratio by which the latest consecutive probed updates raised the reference loss. */
  #harm = 0;
  readonly #probation = new Probation();
  /** The recent peak of the step sizes, or null before the first step. */
  #peakStep: number | null = null;
  /** How often the limit has been doubled since the last accepted round, and the size of the latest rejected step. */
  #doublings = 0;
  #lastSpike = 0;

  /**
   * Without a probe, the client should measure its steps for `checkStep`.
   *
   * @param isOff Whether to reject only numbers that are not finite or would overflow.
   */
  constructor(accumulator: Accumulator, lossProbe: LossProbe | null, isOff = false) {
    this.#isOff = isOff;
    this.#accumulator = accumulator;
    this.#lossProbe = isOff ? null : lossProbe;
    this.#largeNorm = lossProbe === null ? 0 : LARGE_FRACTION * accumulator.sumNorm();
  }

  /** Throws TRAINING_DIVERGED if a round's mean training loss shows that its steps must be discarded. */
  async checkLoss(loss: number, samples: number): Promise<void> {
    if (!Number.isFinite(loss)) throw diverged(`the loss is ${loss}`);
    const mean = this.#meanLoss;
    if (this.#lossProbe !== null && hasExploded(loss, mean) && loss * samples > LOSS_EXPLOSION.sum) {
      const expected = typicalLoss(await this.#lossProbe.validation()(this.#sharedWeights()));
      if (hasExploded(loss, expected)) {
        throw diverged(`the training loss is ${rounded(loss)}, far above the reference loss of ${rounded(expected)}`);
      }
    }
    this.#meanLoss = mean === 0 ? loss : LOSS_SMOOTHING * mean + (1 - LOSS_SMOOTHING) * loss;
  }

  get isOnProbation(): boolean {
    return this.#probation.isActive;
  }

  get hasSeenStep(): boolean {
    return this.#peakStep !== null;
  }

  /** Raises the recent peak of the step sizes by the factor by which the learning rate has grown. */
  expectGrowth(factor: number): void {
    if (this.#peakStep !== null) this.#peakStep *= factor;
  }

  /** Whether a step of this size would be far larger than the recent ones. */
  isSpike(size: number): boolean {
    return this.#peakStep !== null && size > STEP_SPIKE_FACTOR * this.#peakStep;
  }

  /**
   * Throws TRAINING_DIVERGED if a step is far larger than the recent ones, and large enough to do harm. The limit doubles
   * with each consecutive spike, so that steps that have become larger for good are soon accepted. Steps that shrink after
   * a spike are its momentum. They are discarded until they are back to normal, but do not count as divergences.
   *
   * @param size The largest step of the round. See `relativeStep`.
   * @param harmless The size up to which any step is accepted.
   * @param assumedPeak Stands for the recent steps until one has been accepted.
   */
  checkStep(size: number, harmless = LARGE_FRACTION, assumedPeak = size): void {
    if (size === 0 || this.#isOff) return;
    const peak = this.#peakStep ?? assumedPeak;
    const limited = size / 2 ** this.#doublings;
    const isMomentum = size < this.#lastSpike && size > STEP_PEAK_GROWTH * peak;
    if (isMomentum || limited > Math.max(STEP_SPIKE_FACTOR * peak, harmless)) {
      const error = diverged(`a step was ${formatCount(rounded(size / peak))} times as large as the recent ones`);
      this.#lastSpike = size;
      if (isMomentum) throw new MildRejection(error.failure);
      this.#doublings++;
      throw error;
    }
    const recent = this.#peakStep ?? size;
    const grown = this.#doublings > 0 ? size : Math.min(size, STEP_PEAK_GROWTH * recent);
    this.#peakStep = Math.max(grown, STEP_PEAK_DECAY * recent);
  }

  /** Throws TRAINING_DIVERGED if the update must not be published. */
  async check(delta: Delta, partitions: number): Promise<void> {
    const norm = deltaNorm(delta);
    const peak = this.#peakNorm;
    await this.checkHarm(delta, norm, peak !== null && norm > SPIKE_FACTOR * peak);
    if (norm === 0) return;
    const decayed = PEAK_DECAY ** (1 / partitions) * (peak ?? 0);
    this.#peakNorm = Math.max(decayed, Math.min(norm, PEAK_GROWTH * (peak ?? norm)));
  }

  /** Like `check`, without comparing the update with earlier ones. That suits updates whose size follows the link. */
  async checkHarm(delta: Delta, norm = deltaNorm(delta), isSpike = false): Promise<void> {
    this.checkRange(delta);
    if (norm === 0) return;
    if (isSpike || this.#probation.isActive) await this.#probe(delta, MAX_SUSPECT_HARM);
    else if (norm > this.#largeNorm) await this.#probe(delta, MAX_HARM);
    else this.#harm = 0;
  }

  /** Throws TRAINING_DIVERGED if the update would overflow a weight. */
  checkRange(delta: Delta): void {
    if (overflows(this.#accumulator, delta)) {
      throw diverged('an update would push a weight out of the fixed-point range');
    }
  }

  /** Records a round that did not diverge. */
  accepted(): void {
    this.#probation.accepted();
    this.#doublings = this.#lastSpike = 0;
  }

  /**
   * Records a discarded round. Returns whether the peer may keep training.
   *
   * @param wasAmplified Whether the peer had multiplied its steps. That round does not count as a divergence.
   */
  rejected(reason: MurmurError, wasAmplified = false): boolean {
    this.#harm = 0;
    if (reason instanceof MildRejection) return true;
    if (!wasAmplified) return this.#probation.rejected();
    this.#probation.begin();
    return true;
  }

  async #probe(delta: Delta, maxHarm: number): Promise<void> {
    const probe = this.#lossProbe;
    if (probe === null) return;
    const reference = await this.#lossChange(delta, probe.validation());
    // If the reference loss is already not finite, it cannot show whether the update is harmful.
    if (!Number.isFinite(reference.before)) return;
    const harm = this.#harm + logRatio(reference.after, reference.before);
    if (harm <= maxHarm) {
      this.#harm = Math.max(0, harm);
      return;
    }
    // On a non-IID shard, a healthy update can fit the shard at the expense of other classes.
    const own = await this.#lossChange(delta, probe.shard());
    if (fitsSkewedShard(own, reference.before)) return;
    const error = diverged(
      `an update would raise the reference loss from ${rounded(reference.before)} to ${rounded(reference.after)}`,
    );
    throw harm <= MAX_HARM ? new MildRejection(error.failure) : error;
  }

  async #lossChange(delta: Delta, losses: BatchLosses): Promise<LossChange> {
    const weights = this.#sharedWeights();
    const before = typicalLoss(await losses(weights));
    addInUnits(weights, delta, this.#accumulator.unit);
    return { before, after: typicalLoss(await losses(weights)) };
  }

  #sharedWeights(): Float32Array {
    const weights = new Float32Array(this.#accumulator.size);
    this.#accumulator.readShared(weights);
    return weights;
  }
}

/** Whether the shard's loss was ordinary before an update, and either does not rise or stays far below the reference loss. */
function fitsSkewedShard(own: LossChange, referenceLoss: number): boolean {
  if (!(logRatio(own.before, referenceLoss) <= MAX_HARM)) return false;
  return logRatio(own.after, own.before) <= MAX_SUSPECT_HARM || logRatio(referenceLoss, own.after) > MAX_HARM;
}

function logRatio(loss: number, reference: number): number {
  return Math.log((loss + LOSS_MARGIN) / (reference + LOSS_MARGIN));
}

function hasExploded(loss: number, reference: number): boolean {
  return loss > LOSS_EXPLOSION.factor * (reference + LOSS_MARGIN);
}

function rounded(loss: number): number {
  return Number(loss.toPrecision(3));
}
