import { MovingAverage } from '../../src/support/moving-average.ts';
import { type StreamCosts, streamCodingCost } from './round-plan.ts';
import { roundShare } from './time-to-result.ts';

/**
 * The weight of the latest round in the moving averages. Partitions differ in their costs, so an average has to span
 * most of a pass.
 */
const SMOOTHING = 0.15;
/** A slow round, such as one with a garbage collection, counts as at most this multiple of the average. */
const MAX_OUTLIER = 4;
/**
 * The number of warm-up rounds. They are slow, because their code is not JIT-compiled yet and they touch new memory.
 */
const WARM_UP_ROUNDS = 4;

/**
 * Measures the time spent on copying and encoding. The methods' `share` argument is the fraction of the model that the
 * round covers.
 */
export class StreamCostMeter {
  /** Fixed costs that replace the measurements in a simulation, where coding takes no virtual time. */
  charged: StreamCosts | null = null;
  /** The number of pool threads that share the sidecar's work. */
  threads = 0;
  readonly #copyMs = new RoundCost();
  readonly #encodingMs = new RoundCost();
  readonly #busyMs = new MovingAverage(SMOOTHING);
  readonly #cpuMs = new MovingAverage(SMOOTHING);
  #totals: { readonly busyMs: number; readonly cpuMs: number } | null = null;
  readonly #parameters: number;

  constructor(parameters: number) {
    this.#parameters = parameters;
  }

  get value(): StreamCosts {
    const cpuShare = this.#busyMs.value ? Math.min(1, this.#cpuMs.value! / this.#busyMs.value) : 1;
    return (
      this.charged ?? {
        copyMs: this.#copyMs.value,
        encodingMs: this.#encodingMs.value,
        cpuShare,
        threads: this.threads,
      }
    );
  }

  copied(ms: number, share: number): void {
    this.#copyMs.add(ms / roundShare(this.#parameters, share, this.threads));
  }

  encoded(ms: number, rate: number, share: number): void {
    this.#encodingMs.add(ms / roundShare(this.#parameters, share, this.threads) / streamCodingCost(rate));
  }

  /** Records the sidecar's cumulative busy time and CPU time. Call once per round. */
  worked(busyMs: number, cpuMs: number): void {
    if (this.#totals !== null) {
      this.#busyMs.add(busyMs - this.#totals.busyMs);
      this.#cpuMs.add(cpuMs - this.#totals.cpuMs);
    }
    this.#totals = { busyMs, cpuMs };
  }
}

/** A moving average that caps outliers. During warm-up, a sample below the average replaces the average. */
class RoundCost {
  readonly #average = new MovingAverage(SMOOTHING);
  #rounds = 0;

  get value(): number {
    return this.#average.value ?? 0;
  }

  add(ms: number): void {
    if (++this.#rounds <= WARM_UP_ROUNDS && ms < this.value) this.#average.value = ms;
    else this.#average.add(Math.min(ms, MAX_OUTLIER * (this.value || ms)));
  }
}
