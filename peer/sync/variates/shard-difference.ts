import { MovingAverage } from '../../../src/support/moving-average.ts';

/** Differences are compared across this many announcements, by when a running mean has forgotten its noise. */
const LAG = 3;
const SMOOTHING = 0.1;
/** The correlations up to which a difference counts as noise, and from which it is corrected in full. */
const NOISE = 0.1;
const FULL = 0.2;

/** Measures how much of the difference between this peer's mean gradient and those of the others persists. */
export class ShardDifference {
  readonly #recent: Float64Array[] = [];
  readonly #correlation = new MovingAverage(SMOOTHING);

  /** @param strength What is assumed until the measurements outweigh it. */
  constructor(strength: number) {
    this.#correlation.add(NOISE + strength * (FULL - NOISE));
  }

  /** From 0 for mixed shards to 1. */
  get strength(): number {
    return Math.max(0, Math.min(1, (this.#correlation.value! - NOISE) / (FULL - NOISE)));
  }

  /** Takes a sample of the difference. */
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
