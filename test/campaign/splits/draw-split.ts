import { seededRandom } from '../../../src/support/random.ts';

const LEAST_SAMPLES = 200;
const MOST_SAMPLES = 2_000;

export type DrawnSplit = ReturnType<typeof drawSplit>;

/** Draws loops that divide a small data set by hand, and that each count their own steps on machines of unequal speed. */
export function drawSplit(seed: number) {
  const random = seededRandom(`split ${seed}`);
  const pick = <const T>(...values: T[]) => values[random.below(values.length)]!;
  const peers = pick(2, 2, 3, 4);
  return {
    seed,
    stepMs: Array.from({ length: peers }, (_, shard) => (shard === 0 ? 50 : pick(60, 100, 150))),
    samplesPerPeer: Math.round(LEAST_SAMPLES * (MOST_SAMPLES / LEAST_SAMPLES) ** random.uniform()),
    features: pick(20, 100),
    /** The distance of a class's center from the origin, in standard deviations of its samples. */
    separation: pick(1.5, 2, 4),
    hidden: pick(0, 24),
    batch: pick(16, 32, 64),
    steps: pick<number>(300, 600),
    optimizer: pick('sgd', 'momentum', 'adam'),
    rateFactor: pick(0.3, 1, 3),
    warmupSteps: pick(1, 1, 40),
    samplesWithReplacement: pick(false, true),
    hasVariates: pick(false, true),
    streaming: pick('never', 'always'),
  };
}
