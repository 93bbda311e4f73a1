import { MovingAverage } from '../../src/support/moving-average.ts';
import type { Quantiles } from '../events/events.ts';

/** When a frame was published, by the publisher's clock, and how long its values had waited in the residual. */
export interface FrameTimes {
  readonly publishedAtMs: number;
  readonly residualMs: number;
}

/** The number of recent ages to keep: enough for a 99th percentile, and few enough to sort for every report. */
const MAX_AGES = 1024;
/** The weight of the newest value in the moving averages. They adapt within about 20 values. */
const SMOOTHING = 0.1;
/** A delay up to this long is never clamped, so that the average can rise from zero. */
const FIRST_DELAY_MS = 100;
/** A delay is clamped to this multiple of the average, so that one peer with a wrong clock cannot distort it. */
const MAX_GROWTH = 3;

/**
 * Measures the staleness of updates when they are applied. An update's delay is the time since it was published. Its
 * age also includes the time that its values spent in the residual. Both assume that the peers' clocks are
 * synchronized, for example by NTP. A negative delay counts as zero.
 */
export class DelayMeter {
  readonly #ages = new Float64Array(MAX_AGES);
  #applied = 0;
  readonly #delayMs = new MovingAverage(SMOOTHING);
  readonly #roundMs = new MovingAverage(SMOOTHING);

  applied({ publishedAtMs, residualMs }: FrameTimes, nowMs: number): void {
    const delayMs = Math.max(0, nowMs - publishedAtMs);
    this.#delayMs.add(Math.min(delayMs, MAX_GROWTH * this.delayMs + FIRST_DELAY_MS));
    this.#ages[this.#applied++ % MAX_AGES] = delayMs + residualMs;
  }

  /**
   * The mean time between another peer publishing an update and this peer applying it, or 0 before the first update.
   */
  get delayMs(): number {
    return this.#delayMs.value ?? 0;
  }

  round(durationMs: number): void {
    this.#roundMs.add(durationMs);
  }

  /**
   * Returns the mean delay in rounds. It is 1 if an update is applied in the round right after it is published. The
   * delay of incoming updates serves as an estimate for outgoing ones.
   */
  delayRounds(): number {
    return this.#roundMs.value ? 1 + this.delayMs / this.#roundMs.value : 1;
  }

  /** Returns the age quantiles of recently applied updates in seconds, or null before the first update. */
  ageSeconds(): Quantiles | null {
    const ages = this.#ages.slice(0, this.#applied).sort();
    if (ages.length === 0) return null;
    const quantile = (share: number) => ages[Math.min(ages.length - 1, Math.floor(share * ages.length))]! / 1000;
    return { p50: quantile(0.5), p99: quantile(0.99) };
  }
}
