import { ringBytesPerStep } from '../ring.ts';
import { type CellResult, type CurvePoint, cellsOf, findResult, type SwarmCost } from './cells.ts';
import { mean } from './mean.ts';
import type { Workload } from './workloads.ts';

/** For each link speed in Mbit/s, the least gain and the longest time relative to all-reduce that count as a pass. */
export const THRESHOLDS: ReadonlyMap<number, { readonly gain: number; readonly time: number }> = new Map([
  [100, { gain: 0.95, time: 1.05 }],
  [10, { gain: 0.9, time: 1 }],
  [1, { gain: 0.7, time: 1 }],
]);
const MIN_COMPUTE_SHARE = 0.9;

/** The result of one workload over one link. Figures are means over the seeds that have all three runs. */
export interface Outcome {
  readonly workload: Workload;
  readonly link: number;
  readonly alone: number;
  readonly synchronous: number;
  readonly swarm: number;
  /** Null if synchronous training does not beat one peer alone by more than the seeds differ. */
  readonly gain: number | null;
  /** The bytes sent, as a fraction of those of a ring all-reduce. */
  readonly ringShare: number;
  readonly computeShare: number;
  readonly seconds: number;
  /** The time that all-reduce takes to reach the swarm's score, or null if it never does. */
  readonly allReduceSeconds: number | null;
  readonly misses: { readonly gain: boolean; readonly computeShare: boolean; readonly time: boolean };
}

/** Returns an outcome for each link that has a swarm's result and both references for at least one seed. */
export function outcomesOf(workload: Workload, results: readonly CellResult[]): Outcome[] {
  return workload.links.flatMap((link) => {
    const seeds = workload.seeds
      .map((seed) => cellsOf(workload, [seed], [link]).flatMap((cell) => findResult(results, cell) ?? []))
      .filter((found) => found.length === 3);
    return seeds.length === 0 ? [] : [outcomeOf(workload, link, seeds.flat())];
  });
}

function outcomeOf(workload: Workload, link: number, results: readonly CellResult[]): Outcome {
  const runs = (run: CellResult['run']) => results.filter((result) => result.run === run);
  const scores = (run: CellResult['run']) => runs(run).map(({ score }) => score);
  const cost = (field: keyof SwarmCost) => mean(runs(link).map((result) => result.cost![field]));
  const sign = workload.metric === 'accuracy' ? 1 : -1;
  const [alone, synchronous, swarm] = [mean(scores('alone')), mean(scores('synchronous')), mean(scores(link))];
  const noise = Math.max(range(scores('alone')), range(scores('synchronous')));
  const gain = sign * (synchronous - alone) > noise ? (swarm - alone) / (synchronous - alone) : null;

  const ringBytes = ringBytesPerStep(cost('parameters'), workload.peers);
  const stepSeconds = cost('computeSeconds') / cost('steps') + (8 * ringBytes) / (link * 1e6);
  const steps = stepsToReach(meanCurve(runs('synchronous').map(({ curve }) => curve!)), swarm, sign);
  const allReduceSeconds = steps === null ? null : steps * stepSeconds;
  const seconds = cost('seconds');
  const computeShare = cost('computeSeconds') / seconds;
  const ringShare = cost('bytes') / (ringBytes * workload.peers * cost('steps'));

  const threshold = THRESHOLDS.get(link)!;
  const misses = {
    gain: gain === null ? sign * (synchronous - swarm) > noise : gain < threshold.gain,
    computeShare: computeShare < MIN_COMPUTE_SHARE,
    time: allReduceSeconds !== null && seconds > threshold.time * allReduceSeconds,
  };
  return {
    workload,
    link,
    alone,
    synchronous,
    swarm,
    gain,
    ringShare,
    computeShare,
    seconds,
    allReduceSeconds,
    misses,
  };
}

function range(values: readonly number[]): number {
  return Math.max(...values) - Math.min(...values);
}

/** Averages curves that were evaluated at the same steps. They are aligned at their final points. */
function meanCurve(curves: readonly (readonly CurvePoint[])[]): CurvePoint[] {
  const length = Math.min(...curves.map((curve) => curve.length));
  return Array.from({ length }, (_, index) => {
    const points = curves.map((curve) => curve.at(index - length)!);
    return { step: mean(points.map(({ step }) => step)), score: mean(points.map(({ score }) => score)) };
  });
}

/** Returns the step at which a linearly interpolated curve first reaches a score. `sign` is -1 if lower is better. */
function stepsToReach(curve: readonly CurvePoint[], score: number, sign: number): number | null {
  const index = curve.findIndex((point) => sign * point.score >= sign * score);
  if (index < 0) return null;
  const [before, after] = [curve[index - 1], curve[index]!];
  if (before === undefined) return after.step;
  return before.step + ((after.step - before.step) * (score - before.score)) / (after.score - before.score);
}
