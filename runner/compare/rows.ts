import type { LoggedTarget } from '../../src/config/metrics.ts';
import type { Point } from '../results/report/curves.ts';
import type { Comparison, MeasuredSystem, ReplicaResult, Run, Trial } from './comparison.ts';
import { NOISE_DEVIATIONS, shortfallOf } from './crossing.ts';
import { type Estimate, trimmedMean } from './trimmed-mean.ts';

/** The result of one kind of replica with one seed. */
export interface SeedResult<R extends Run = Run> extends ReplicaResult {
  /** The shortest run that has met the target, or else the longest. */
  readonly run: R & Trial;
  /** With lengths, the final score of each run against its time. */
  readonly byLength: readonly Point[];
  /** With lengths, the time of the last run that has missed the target before `run`, or 0 if a shorter one may meet it. */
  readonly missedSeconds?: number;
}

/** One kind of replica of one system. */
export interface Row<R extends Run = Run> {
  readonly name: string;
  readonly system: MeasuredSystem<R>;
  readonly replica: string | null;
  readonly results: readonly SeedResult<R>[];
  /** Null if too many seeds have missed the target. */
  readonly seconds: Estimate | null;
  /** Whether it has so many misses that it gets no more seeds. */
  readonly isHopeless: boolean;
}

export function rowsOf<R extends Run>({
  systems,
  target,
  plan,
}: Pick<Comparison, 'target' | 'plan'> & { readonly systems: readonly MeasuredSystem<R>[] }): Row<R>[] {
  const areDense = systems.flatMap(replicasOf).every((replica) => replica === null);
  return systems.flatMap((system) =>
    replicasOf(system).map((replica) => {
      const all = system.seeds.flatMap((runs) => resultOf(runs, target, replica) ?? []);
      // A trimmed mean tolerates one miss. Later runs only serve the system's other replicas.
      const secondMiss = plan.skipsHopeless ? all.filter(({ seconds }) => seconds === null)[1] : undefined;
      const results = secondMiss === undefined ? all : all.slice(0, all.indexOf(secondMiss) + 1);
      const name = areDense ? system.name : `${system.name} (${replica ?? 'dense'})`;
      const seconds = timeOf(results);
      return { name, system, replica, results, seconds, isHopeless: secondMiss !== undefined };
    }),
  );
}

/**
 * Returns the row of one machine with the same kind of replica, if there is one. If a sweep has made several, it is the fastest of
 * those that agree with the row's swept values.
 */
export function baselineOf(
  { system, replica }: Pick<Row, 'system' | 'replica'>,
  rows: readonly Row[],
): Row | undefined {
  const agrees = ({ swept = {} }: MeasuredSystem) =>
    Object.entries(swept).every(([path, value]) => (system.swept?.[path] ?? value) === value);
  const alike = rows.filter((row) => row.system.isBaseline && row.replica === replica);
  return byTime(alike.filter((row) => agrees(row.system)))[0] ?? byTime(alike)[0];
}

/** Sorts rows from the fastest to those that have missed the target. */
export function byTime(rows: readonly Row[]): Row[] {
  const secondsOf = ({ seconds }: Row) => seconds?.mean ?? Number.MAX_VALUE;
  return rows.toSorted((a, b) => secondsOf(a) - secondsOf(b));
}

/** Estimates a cost over the seeds. That of a miss is null, and counts as infinite. */
export function costOf<T>(results: readonly T[], select: (result: T) => number | null): Estimate | null {
  const estimate = trimmedMean(results.map((result) => select(result) ?? Number.POSITIVE_INFINITY));
  return estimate?.low == null ? estimate : { ...estimate, low: Math.max(0, estimate.low) };
}

/** Estimates the time to target. The interval includes the gap between the lengths that have missed and met the target. */
function timeOf(results: readonly SeedResult[]): Estimate | null {
  const estimate = costOf(results, ({ seconds }) => seconds);
  const lower = costOf(results, ({ seconds, missedSeconds }) => (seconds === null ? null : (missedSeconds ?? seconds)));
  return estimate?.low == null ? estimate : { ...estimate, low: Math.min(estimate.low, lower!.low!) };
}

/** Returns the result of shard 0's kind of replica in the runs of one seed. */
export function mainResultOf<R extends Run>(runs: readonly (R & Trial)[], target: LoggedTarget): SeedResult<R> {
  return resultOf(runs, target, runs.at(-1)!.replicas[0]!.replica)!;
}

function replicasOf({ seeds }: MeasuredSystem): (string | null)[] {
  return [...new Set(seeds.flat().flatMap(({ replicas }) => replicas.map(({ replica }) => replica)))];
}

function resultOf<R extends Run>(
  runs: readonly (R & Trial)[],
  target: LoggedTarget,
  replica: string | null,
): SeedResult<R> | null {
  const results = runs.flatMap((run) =>
    run.replicas.filter((each) => each.replica === replica).map((each) => ({ ...each, run, byLength: [] })),
  );
  if (results.length === 0) return null;
  return runs[0]!.length === null ? results[0]! : shortestComplete(results, target);
}

function shortestComplete<R extends Run>(results: readonly SeedResult<R>[], target: LoggedTarget): SeedResult<R> {
  const shortfalls = (deviations: number) =>
    results.map(({ run, finalScore, finalNoise }) => ({
      x: run.total.seconds,
      y: shortfallOf(finalScore, target) + deviations * finalNoise,
    }));
  const firstMeeting = (deviations: number) => results[shortfalls(deviations).findIndex(({ y }) => y <= 0)];
  const [reached, certain] = [firstMeeting(0), firstMeeting(NOISE_DEVIATIONS)];
  const floor = reached?.run.isOneRound ? reached.run.total.seconds : 0;
  return {
    ...(reached ?? results.at(-1)!),
    ...(reached?.run.total ?? { seconds: null, bytes: null, samples: null }),
    ...(reached && { missedSeconds: Math.max(floor, results[results.indexOf(reached) - 1]?.run.total.seconds ?? 0) }),
    earliest: Math.max(floor, interpolatedSeconds(shortfalls(-NOISE_DEVIATIONS))),
    latest: certain?.run.total.seconds ?? Number.POSITIVE_INFINITY,
    isNoisy: firstMeeting(-NOISE_DEVIATIONS) !== certain,
    byLength: results.flatMap(({ run, finalScore }) =>
      finalScore === null ? [] : { x: run.total.seconds, y: finalScore },
    ),
  };
}

/** Returns the time of a length between those that have run. Scores are about linear in the logarithm of the time. */
function interpolatedSeconds(shortfalls: readonly Point[]): number {
  const index = shortfalls.findIndex(({ y }) => y <= 0);
  if (index <= 0) return index === 0 ? 0 : shortfalls.at(-1)!.x;
  const [missed, met] = [shortfalls[index - 1]!, shortfalls[index]!];
  return Math.min(met.x, missed.x * (met.x / missed.x) ** (missed.y / (missed.y - met.y) || 0) || 0);
}
