import { MovingAverage } from '../../../src/support/moving-average.ts';

/**
 * The current gradient difference is compared with the one from this many announcements ago. At this lag, the noise in
 * the two is nearly independent.
 */
const LAG = 3;
const SMOOTHING = 0.1;
/**
 * The strength rises from 0 to 1 as the correlation between the current and the earlier gradient difference goes from
 * `NOISE` to `FULL`.
 */
const NOISE = 0.1;
const FULL = 0.2;

/**
 * Measures how much of the difference between this peer's mean gradient and the other peers' mean gradients persists
 * over time.
 */
export class ShardDifference {
  readonly #recent: Float64Array[] = [];
  readonly #correlation = new MovingAverage(SMOOTHING);

  /** @param strength The initial strength, which later measurements gradually replace. */
  constructor(strength: number) {
    this.#correlation.add(NOISE + strength * (FULL - NOISE));
  }

  /** The strength of the correction, from 0 for IID shards to 1 for a persistent difference. */
  get strength(): number {
    return Math.max(0, Math.min(1, (this.#correlation.value! - NOISE) / (FULL - NOISE)));
  }

  /** Records the current gradient difference, sampled at fixed positions. */
  add(difference: Float64Array): void {
    this.#recent.push(difference);
    if (this.#recent.length <= LAG) return;
    const earlier = this.#recent.shift()!;
    const cosine = dot(earlier, difference) / Math.sqrt(dot(earlier, earlier) * dot(difference, difference));
    this.#correlation.add(cosine || 0);
  }
}

function dot(a: Float64Array, b: Float64Array): number {
  return a.reduce((sum, value, index) => sum + value * b[index]!, 0);
}
