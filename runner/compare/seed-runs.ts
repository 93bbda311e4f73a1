/** Makes the runs of one system with one seed. */
import type { LoggedTarget } from '../../src/config/metrics.ts';
import { spread } from '../results/summary/summary.ts';
import type { LengthRange, ReplicaResult, Run, Trial } from './comparison.ts';
import { NOISE_DEVIATIONS, shortfallOf } from './crossing.ts';
import { candidateLengths, isBracketed, nextLength, type SearchStart } from './length-search.ts';
import type { Row } from './rows.ts';

/** A search gives up at this multiple of a scenario's own length. */
export const MAX_LENGTH_FACTOR = 4;
/** A script's search gives up if a run of four times the length has closed less than this fraction of the gap that remains. */
const MIN_GAIN = 0.1;
/** A shorter run may show no progress, and costs little more than its start. */
const MIN_TELLING_STEPS = 32;
/** How far an answer may be from its guess, in places of the series of lengths. */
const STRIDES = { fromOtherSeeds: 1, fromFirstRun: 2, fromNothing: 12 };

/** Trains for a length. Throws if the comparison is interrupted. */
export type Train<R extends Run> = (length: number | null) => Promise<R & Trial>;

export interface SearchInit {
  readonly target: LoggedTarget;
  readonly range: LengthRange;
  /** The run of the workload as written, if it has one. */
  readonly firstRun: Run | undefined;
  /** The results of the earlier seeds. */
  readonly rows: readonly Row[];
  /** The length that the best trial of a tuning has needed. */
  readonly tunedLength?: number | null | undefined;
  /** Whether two lengths around the answer are enough. */
  readonly isRough?: boolean;
  /** The time of one machine with a kind of replica and this seed, or null if there is none. */
  readonly secondsToBeat: (replica: string | null) => Promise<number | null>;
  readonly isOutOfTime: () => boolean;
}

/** Tries one length after another, until all replicas clearly meet the target. */
export async function runLengths<R extends Run>(
  train: Train<R>,
  lengths: readonly number[],
  target: LoggedTarget,
): Promise<(R & Trial)[]> {
  if (lengths.length === 0) return [await train(null)];
  const runs: (R & Trial)[] = [];
  for (const length of lengths) {
    runs.push(await train(length));
    if (runs.at(-1)!.replicas.every((result) => result.isTooLarge || meets(result, target))) break;
  }
  return runs;
}

/** Searches for the shortest sufficient run of each kind of replica. One run serves all kinds that it has. */
export async function searchLengths<R extends Run>(train: Train<R>, init: SearchInit): Promise<(R & Trial)[]> {
  const candidates = candidateLengths(init.range);
  const runs: (R & Trial)[] = [];
  for (;;) {
    const kinds = (init.firstRun ?? runs[0])?.replicas.map(({ replica }) => replica) ?? [init.rows[0]?.replica ?? null];
    const wanted = await Promise.all(kinds.map((replica) => nextLengthOf(replica, runs, candidates, init)));
    const length = wanted.find((each) => each !== null && !runs.some((run) => run.length === each));
    if (length == null) return runs;
    runs.push(await train(length));
    runs.sort((a, b) => a.length! - b.length!);
  }
}

async function nextLengthOf(
  replica: string | null,
  runs: readonly (Run & Trial)[],
  candidates: readonly number[],
  init: SearchInit,
): Promise<number | null> {
  const { target, range, rows } = init;
  const row = rows.find((each) => each.replica === replica);
  if (row?.isHopeless) return null;
  const resultIn = (run: Run) => run.replicas.find((each) => each.replica === replica);
  const attempts = runs.map((run) => ({ length: run.length!, meetsTarget: meets(resultIn(run), target) }));
  if (init.isRough && isBracketed(candidates, attempts)) return null;
  const longest = runs.at(-1);
  const isShort = range.own === null && longest !== undefined && longest.steps < MIN_TELLING_STEPS;
  const start = startOf(row, init);
  const next = nextLength(candidates, attempts, start, isShort ? STRIDES.fromNothing / 2 : undefined);
  if (next === null || longest === undefined || attempts.some(({ meetsTarget }) => meetsTarget)) return next;

  // A miss near a length that has met the target before should not count, only because other runs have used up the time.
  const isNearGuide = start.stride === STRIDES.fromOtherSeeds && longest.length! < MAX_LENGTH_FACTOR * start.length;
  const isOutOfTime = range.own === null && !isNearGuide && init.isOutOfTime();
  if (longest.isCutShort || resultIn(longest)?.isTooLarge || isOutOfTime) return null;
  const limit = range.own && (candidates.find((length) => length >= MAX_LENGTH_FACTOR * range.own!) ?? next);
  const givesUp =
    limit === null
      ? hasStalled(runs, (run) => shortfallOf(resultIn(run)?.finalScore ?? null, target))
      : longest.length! >= limit;
  if (!givesUp && next <= (limit ?? next)) return next;
  const mayWin = longest.total.seconds < ((await init.secondsToBeat(replica)) ?? 0);
  if (mayWin) return next;
  return givesUp ? null : limit;
}

function startOf(row: Row | undefined, { firstRun, range, tunedLength }: SearchInit): SearchStart {
  // A script's search needs short runs to see that its score has stalled, so it does not start from a miss.
  const guides = row?.results.filter(({ seconds }) => seconds !== null || range.own !== null) ?? [];
  const earlier = spread(guides.map(({ run }) => run.length!));
  const known = earlier?.median ?? tunedLength;
  if (known != null) return { length: known, stride: STRIDES.fromOtherSeeds };
  if (range.own === null) return { length: range.shortest, stride: STRIDES.fromNothing };
  return { length: firstRun?.neededLength ?? 2 * range.own, stride: STRIDES.fromFirstRun };
}

/** Whether longer runs have stopped improving a score. A run that has ended before its first score shows nothing. */
function hasStalled(runs: readonly (Run & Trial)[], shortfall: (run: Run) => number): boolean {
  const longest = runs.at(-1)!;
  const shorter = runs.findLast(({ length }) => MAX_LENGTH_FACTOR * length! <= longest.length!);
  if (shorter === undefined) return false;
  if (shorter.steps >= longest.steps) return true;
  const isTelling = shorter.steps >= MIN_TELLING_STEPS && shorter.replicas.some(({ byTime }) => byTime.length > 0);
  return isTelling && !(shortfall(shorter) > (1 + MIN_GAIN) * shortfall(longest));
}

function meets(result: ReplicaResult | undefined, target: LoggedTarget): boolean {
  return result !== undefined && shortfallOf(result.finalScore, target) + NOISE_DEVIATIONS * result.finalNoise <= 0;
}
