import { seededRandom } from '../../../src/support/random.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import type { SimulatedLoop } from '../../support/simulated-loops.ts';
import { VectorVariates } from '../../support/vector-variates.ts';
import type { Violation } from '../trial.ts';
import { Classification, type Sample } from './classification.ts';
import { type DrawnSplit, drawSplit } from './draw-split.ts';

const RATES = { sgd: 0.1, momentum: 0.01, adam: 0.003 };
/** Split classes show at once, but the slower peers must also outlast the fastest. */
const SPLIT_CLASSES_STEPS = 200;
/** The accuracy that a model may lose without an error, as in the campaign of exit codes. */
const TOLERANCE = 0.1;

/** Runs a seed on a random split, where all steps must count, and on split classes, which must be detected. */
export async function attemptSplits(seed: number, trace: ((line: string) => void) | null): Promise<Violation[]> {
  const split = drawSplit(seed);
  trace?.(JSON.stringify(split));
  const mixed = await runSplit(split, 'random');
  const short = { ...split, steps: SPLIT_CLASSES_STEPS };
  const apart = await runSplit(short, 'by class');
  // Sites that agree at first cannot be told from random shards, so they may get a warning instead of an error.
  const together =
    apart.every(({ lacksSites }) => lacksSites) || apart.some(({ hasWarned }) => hasWarned)
      ? null
      : await runSplit({ ...short, stepMs: split.stepMs.map(() => split.stepMs[0]!) }, 'by class');
  trace?.(JSON.stringify({ mixed, apart, together }));
  const problems = {
    'steps on a random split were ignored': mixed.some(({ ignoredSteps }) => ignoredSteps > 0),
    'a random split was taken for sites': mixed.some(({ lacksSites, isUncorrected }) => lacksSites || isUncorrected),
    'steps on split classes were ignored': apart.some(({ ignoredSteps }) => ignoredSteps > 0),
    'split classes were not detected': apart.every(({ skew }) => skew < 0.5),
    'a site was forgotten silently': together !== null && apart[0]!.accuracy < together[0]!.accuracy - TOLERANCE,
  };
  return Object.entries(problems).flatMap(([problem, isFound]) => (isFound ? { checker: 'splits', problem } : []));
}

async function runSplit(split: DrawnSplit, kind: 'random' | 'by class') {
  const { stepMs, hasVariates, streaming, optimizer, samplesPerPeer, steps } = split;
  const task = new Classification(split);
  const world = new LoopWorld(undefined, {
    start: task.start,
    size: task.start.length,
    initial: 0,
    streaming,
    optimizer: optimizer === 'adam' ? 'adaptive' : 'linear',
    // The simulated loop has control variates only for vectors.
    ...(!hasVariates && { shapes: task.shapes }),
  });
  const outcomes: {
    ignoredSteps: number;
    isUncorrected: boolean;
    lacksSites: boolean;
    hasWarned: boolean;
    skew: number;
    accuracy: number;
  }[] = [];
  const run = async (loop: SimulatedLoop, shard: number) => {
    const random = seededRandom(`samples ${split.seed} ${shard}`);
    const draw = () => (kind === 'random' ? task.draw(random) : task.draw(random, shard, stepMs.length));
    const step = stepOf(split, task, loop, Array.from({ length: samplesPerPeer }, draw));
    let [isUncorrected, skew] = [false, 0];
    while (loop.steps < steps && !loop.sidecar.status.isDone) {
      await loop.train(1, step);
      isUncorrected ||= loop.sidecar.sync.isUncorrected;
      skew = Math.max(skew, loop.sidecar.sync.skew);
    }
    const ignoredSteps = steps - loop.steps;
    const { report } = await loop.finish();
    const lacksSites = report.missingShards !== undefined;
    const hasWarned = loop.warnings.includes('ENDS_DIFFER');
    outcomes[shard] = {
      ignoredSteps,
      isUncorrected,
      lacksSites,
      hasWarned,
      skew,
      accuracy: task.accuracy(loop.weights),
    };
  };
  await world.run(async () => {
    const loops = await world.joinAll(stepMs.length, (shard) => ({ stepMs: stepMs[shard]! }));
    await Promise.all(loops.map(run));
  });
  return outcomes;
}

/** Returns a function that takes one step of the drawn optimizer. */
function stepOf(split: DrawnSplit, task: Classification, loop: SimulatedLoop, samples: Sample[]): () => void {
  const { optimizer, rateFactor, warmupSteps, samplesWithReplacement, batch } = split;
  const { weights } = loop;
  const random = seededRandom(`batches ${split.seed} ${loop.name}`);
  const variates = split.hasVariates ? new VectorVariates(loop) : null;
  const [first, second] = [new Float32Array(weights.length), new Float32Array(weights.length)];
  let [step, drawn] = [0, 0];
  const next = () => {
    if (samplesWithReplacement) return samples[random.below(samples.length)]!;
    if (drawn % samples.length === 0) random.shuffle(samples);
    return samples[drawn++ % samples.length]!;
  };
  return () => {
    const gradient = task.gradient(weights, Array.from({ length: batch }, next));
    variates?.correct(gradient);
    const rate = rateFactor * RATES[optimizer] * Math.min(1, ++step / warmupSteps);
    const correction = (0.1 * Math.sqrt(1 - 0.999 ** step)) / (1 - 0.9 ** step);
    for (let i = 0; i < weights.length; i++) {
      first[i] = (optimizer === 'sgd' ? 0 : 0.9 * first[i]!) + gradient[i]!;
      second[i] = 0.999 * second[i]! + 0.001 * gradient[i]! ** 2;
      weights[i]! -= rate * first[i]! * (optimizer === 'adam' ? correction / (Math.sqrt(second[i]!) + 1e-8) : 1);
    }
  };
}
