import type { LinkSettings } from '../../../protocols/transports/simulated/link-settings.ts';
import { type Random, seededRandom } from '../../../src/support/random.ts';

/** The steps per site of a job that nothing disturbs. The model has learned after about a quarter of them. */
export const STEPS = 60;
/** A large site has this many times the data of the others. */
export const LARGE_FACTOR = 6;

/** The process is killed, or asked to leave, and started again after a while. */
export interface Preemption {
  /** Counts the steps of all processes of the site. */
  readonly atStep: number;
  readonly isGraceful: boolean;
  /** Infinity if it never returns. */
  readonly downMs: number;
}

export interface DrawnSite {
  /** Whether the site never starts. */
  readonly isMissing: boolean;
  readonly isLarge: boolean;
  /** The time before the site first starts. */
  readonly delayMs?: number;
  /** How many times as long as `stepMs` its steps take. */
  readonly slowdown?: number;
  readonly preemptions: readonly Preemption[];
  /** From this step on, no file can be written to these folders. */
  readonly fullDisk: { readonly atStep: number; readonly folders: readonly ('state' | 'models')[] } | null;
}

/** A job that a user submits to several sites, and all that happens to it. */
export interface DrawnJob {
  readonly seed: number;
  readonly kind: 'scenario' | 'own loop';
  readonly sites: readonly DrawnSite[];
  readonly stepMs: number;
  readonly link: LinkSettings;
  readonly compresses: boolean;
  /** Whether an own loop passes `maxSteps`. Otherwise it runs a fixed number of epochs over its site's data. */
  readonly hasMaxSteps: boolean;
  /** The step at which the first site's loop calls `stop()`, or at about which a scenario reaches its time limit. */
  readonly stopAtStep: number | null;
  /** Whether the job is submitted again after its end, with the same folders. */
  readonly isRepeated: boolean;
}

/** Generates a job deterministically from a seed. Odd seeds are own loops. */
export function drawJob(seed: number): DrawnJob {
  const random = seededRandom(`job ${seed}`);
  const oneIn = (count: number) => random.below(count) === 0;
  const stepIn = (low: number, high: number) => Math.round(STEPS * (low + (high - low) * random.uniform()));
  const count = pick(random, [1, 2, 2, 2, 2, 3]);
  const someSite = (odds: number) => (oneIn(odds) ? random.below(count) : null);
  const [missing, large, full] = [count > 1 ? someSite(10) : null, count > 1 ? someSite(3) : null, someSite(6)];
  const preempt = () => ({ atStep: stepIn(0.05, 1), isGraceful: oneIn(2), downMs: pick(random, DOWN_MS) });
  const sites = Array.from({ length: count }, (_, index) => ({
    isMissing: index === missing,
    isLarge: index === large,
    preemptions: Array.from({ length: pick(random, [0, 0, 0, 0, 0, 1, 1, 3]) }, preempt),
    fullDisk: index === full ? { atStep: oneIn(3) ? 0 : stepIn(0, 1), folders: pick(random, FULL_FOLDERS) } : null,
  }));
  return {
    seed,
    kind: seed % 2 === 1 ? 'own loop' : 'scenario',
    sites,
    stepMs: pick(random, [50, 500, 1_000]),
    link: { latencyMs: pick(random, [5, 50]), ...(oneIn(3) && { bytesPerSecond: pick(random, SLOW_RATES) }) },
    compresses: oneIn(3),
    hasMaxSteps: !oneIn(3),
    stopAtStep: oneIn(4) ? stepIn(0.2, 0.8) : null,
    isRepeated: oneIn(4),
  };
}

/** The longest outlasts any run. */
const DOWN_MS = [500, 500, 5_000, 5_000, 30_000, 600_000];
const FULL_FOLDERS = [['state'], ['models'], ['state', 'models']] as const;
/** In bytes per second. The dense model has about 5 kB. */
const SLOW_RATES = [1_000, 3_000];

export function pick<T>(random: Random, from: readonly T[]): T {
  return from[random.below(from.length)]!;
}
