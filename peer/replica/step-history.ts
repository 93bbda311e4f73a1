import { MIN_DENSE_RATE } from '../../src/codecs/rate-encoder.ts';
import { addScaled } from '../../src/compute/vectors.ts';
import type { Delta } from '../../src/sum/delta.ts';
import { MovingAverage } from '../../src/support/moving-average.ts';
import type { Replica } from './replica.ts';

/** How many steps are extrapolated. With top-k, an entry also waits in the residual, so it needs more. */
const HORIZON_STEPS = { dense: 4, sparse: 8 };
/** The extrapolation grows by at most this much per step, because all of it at once would look like a divergence. */
const MAX_GROWTH = 0.5;
/** The correlations follow a change within about ten steps. */
const SMOOTHING = 0.1;

/**
 * Remembers a peer's latest optimizer step in rounds of one step, and uses it in two ways. See peer/replica/README.md.
 *
 * - Momentum makes the next steps predictable, so they are added to the residual in advance. They then reach the other
 *   peers at about the time at which they are taken. Each step replaces the previous prediction.
 * - The projection of received updates onto the step measures the agreement between peers.
 */
export class StepHistory {
  /** The latest step, scaled by the contribution factor. It is zero after a longer round. */
  readonly latest: Float32Array;
  readonly #replica: Replica;
  readonly #autocorrelation = new MovingAverage(SMOOTHING);
  readonly #agreement = new MovingAverage(SMOOTHING);
  /** The multiples of the latest step and of the one before it that were added in advance. */
  #extrapolation = 0;
  #previousExtrapolation = 0;
  /** The dot products of the latest step with itself, with the step before it, and with the updates received since. */
  #squares = 0;
  #withPrevious = 0;
  #withReceived = 0;
  #previousSquares = 0;

  constructor(replica: Replica) {
    this.latest = new Float32Array(replica.size);
    this.#replica = replica;
  }

  /** The multiple of the latest step that has been added to the residual in advance. */
  get extrapolation(): number {
    return this.#extrapolation;
  }

  /**
   * How much of this peer's step each other peer repeats: 1 if all take the same step, 0 if their steps are independent
   * noise, and negative if their data pulls them apart. It is null until an update has been compared.
   */
  get agreement(): number | null {
    return this.#agreement.value;
  }

  /** Compares an update of another peer with the latest step. */
  received({ positions, offset, values }: Delta): void {
    if (this.#squares === 0) return;
    const { latest } = this;
    let sum = 0;
    if (positions === null) for (let k = 0; k < values.length; k++) sum += values[k]! * latest[offset + k]!;
    else for (let k = 0; k < values.length; k++) sum += values[k]! * latest[offset + positions[k]!]!;
    this.#withReceived += sum * this.#replica.unit;
  }

  /**
   * Concludes the measurements of the latest step. Call it before passing the next one to `record`.
   *
   * @param rate The size of the updates in bits per parameter.
   */
  beginStep(members: number, rate: number): void {
    const squares = this.#squares;
    const hasHeard = this.#withReceived !== 0 || this.#agreement.value !== null;
    if (members > 1 && hasHeard) addRatio(this.#agreement, this.#withReceived, (members - 1) * squares);
    addRatio(this.#autocorrelation, this.#withPrevious, Math.sqrt(squares * this.#previousSquares));
    this.#previousExtrapolation = this.#extrapolation;
    const horizon = rate >= MIN_DENSE_RATE ? HORIZON_STEPS.dense : HORIZON_STEPS.sparse;
    const wanted = members > 1 ? expectedSteps(this.#autocorrelation.value ?? 0, horizon) : 0;
    this.#extrapolation = Math.min(wanted, this.#extrapolation + MAX_GROWTH);
    this.#previousSquares = squares;
    this.#squares = this.#withPrevious = this.#withReceived = 0;
  }

  /** Records a chunk of the step `scale * (after - before)`, and updates the prediction in the residual. */
  record(before: Float32Array, after: Float32Array, offset: number, scale: number): void {
    const latest = this.latest.subarray(offset, offset + after.length);
    const residual = this.#replica.residual.subarray(offset, offset + after.length);
    const added = this.#extrapolation;
    const removed = this.#previousExtrapolation;
    let squares = 0;
    let withPrevious = 0;
    for (let i = 0; i < latest.length; i++) {
      const previous = latest[i]!;
      const step = Math.fround(scale * (after[i]! - before[i]!));
      squares += step * step;
      withPrevious += step * previous;
      residual[i]! += added * step - removed * previous;
      latest[i] = step;
    }
    this.#squares += squares;
    this.#withPrevious += withPrevious;
  }

  /** Takes the prediction back, for a round that does not consist of one step. */
  retract(): void {
    if (this.#extrapolation > 0) addScaled(this.#replica.residual, this.latest, -this.#extrapolation);
    this.forget();
  }

  /** Forgets the latest step without changing the residual. */
  forget(): void {
    if (this.#squares !== 0) this.latest.fill(0);
    this.#extrapolation = this.#squares = this.#withPrevious = this.#withReceived = 0;
  }
}

/** Returns the expected sum of the next steps, as a multiple of the latest one. */
function expectedSteps(autocorrelation: number, horizon: number): number {
  let sum = 0;
  for (let step = 1; step <= horizon; step++) sum += Math.max(0, autocorrelation) ** step;
  return sum;
}

/** A step of zero or one that diverged measures nothing. The bounds limit what one odd update can do. */
function addRatio(average: MovingAverage, numerator: number, denominator: number): void {
  const ratio = numerator / denominator;
  if (Number.isFinite(ratio)) average.add(Math.max(-1, Math.min(1, ratio)));
}
