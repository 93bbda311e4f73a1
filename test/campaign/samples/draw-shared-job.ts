import { seededRandom } from '../../../src/support/random.ts';
import { type DrawnJob, type DrawnSite, pick } from '../exit-codes/draw-job.ts';

/** The steps per peer of a job that nothing disturbs. They take far longer than it takes to notice a crash. */
export const STEPS = 360;
export const BATCH = 2;

/** A job whose peers all have the same data, and all that happens to it. */
export interface SharedJob extends Pick<DrawnJob, 'seed' | 'kind' | 'sites' | 'stepMs' | 'link'> {
  readonly epochs: number;
  readonly samples: number;
  /** A scenario's strategy. */
  readonly strategy: string;
  /** Whether an own loop passes `maxSteps`. Otherwise it counts its epochs. */
  readonly hasMaxSteps: boolean;
  /** What an own loop splits. */
  readonly data: 'array' | 'stream';
}

/** Generates a job deterministically from a seed. Odd seeds are own loops. */
export function drawSharedJob(seed: number): SharedJob {
  const random = seededRandom(`shared job ${seed}`);
  const oneIn = (count: number) => random.below(count) === 0;
  const kind = seed % 2 === 1 ? 'own loop' : 'scenario';
  const [peers, epochs, stepMs] = [pick(random, [2, 3, 4, 4]), pick(random, [1, 1, 2, 3]), pick(random, [500, 1_000])];
  const hasMaxSteps = kind === 'scenario' || oneIn(2);
  const data = kind === 'own loop' && oneIn(3) ? 'stream' : 'array';
  const preempt = () => ({
    atStep: 1 + random.below(STEPS),
    isGraceful: oneIn(2),
    downMs: pick(random, [500, 5_000, 60_000, Number.POSITIVE_INFINITY]),
  });
  const sites = Array.from({ length: peers }, (_, index): DrawnSite => {
    const preemptions = Array.from({ length: pick(random, [0, 0, 0, 1, 1, 2]) }, preempt);
    return {
      isMissing: index > 0 && oneIn(16),
      isLarge: false,
      // The others wait two minutes for it.
      delayMs: index > 0 && oneIn(8) ? 120_000 + random.below(STEPS / 2) * stepMs : 0,
      slowdown: oneIn(4) ? pick(random, [1.3, 2, 4]) : 1,
      // A peer can join only through the first, which therefore comes back.
      preemptions:
        index > 0 ? preemptions : preemptions.map((each) => ({ ...each, downMs: Math.min(each.downMs, 5_000) })),
      fullDisk: null,
    };
  });
  return {
    seed,
    kind,
    sites,
    stepMs,
    link: { latencyMs: pick(random, [5, 50]) },
    epochs,
    samples: (peers * STEPS * BATCH) / epochs,
    strategy: pick(random, ['adaptive', 'adaptive', 'all-reduce', 'diloco']),
    hasMaxSteps,
    data,
  };
}
