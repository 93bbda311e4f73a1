/** Finds the parameters with which a system reaches the target soonest. */
import type { LoggedTarget } from '../../../src/config/metrics.ts';
import { MurmurError } from '../../../src/support/errors.ts';
import { sum } from '../../results/report/over-peers.ts';
import type { LengthRange, Run, SearchSpace, Trial, TrialPlan, Tuning, TuningTrial } from '../comparison.ts';
import { shortfallOf } from '../crossing.ts';
import type { ParameterValues } from '../parameters.ts';
import { runLengths, searchLengths } from '../seed-runs.ts';
import { inSequence } from '../tasks.ts';
import { coordinateSearch, type Outcome } from './coordinate-search.ts';
import { type Lap, race, type Standing, standingOf } from './race.ts';

export const DEFAULT_TRIALS = 8;
/** Tuning adds this to the first seed, which leads far beyond the measured ones. */
const SEED_OFFSET = 1_000_000;
/** This many of the last trials, which are the nearest to the best one, compete with it on several seeds. */
const FINALISTS = 4;
const MINUTE_MS = 60_000;

export interface TuningInit {
  readonly space: SearchSpace;
  readonly target: LoggedTarget;
  readonly range: LengthRange;
  readonly plan: Pick<TrialPlan, 'lengths' | 'maxMinutes'>;
  readonly firstSeed: number;
  /** Makes a run of the trial with this number, which starts at 1. */
  train(trial: Required<Trial>, number: number): Promise<Run & Trial>;
}

/** A trial whose run fails loses. If all do, this throws the error of the first. */
export async function tune(init: TuningInit): Promise<Tuning> {
  const { space, target } = init;
  const seed = (init.firstSeed + (space.favoredSeeds ? 0 : SEED_OFFSET)) % 2 ** 32;
  const trials: TuningTrial[] = [];
  const errors: MurmurError[] = [];
  const leaders: Standing[] = [];
  const contest = async (tuned: ParameterValues): Promise<Outcome> => {
    const runs: (Run & Trial)[] = [];
    const train = async (length: number | null) => {
      runs.push(await init.train({ seed, length, tuned }, trials.length + 1));
      return runs.at(-1)!;
    };
    const record = (standing: Standing | null, failure: string | null) => {
      const run = runs.find(({ length }) => length === standing?.lap.length);
      trials.push({
        parameters: tuned,
        runs: runs.length,
        seconds: standing?.seconds ?? null,
        length: run?.length ?? null,
        finalScore: run?.replicas[0]?.finalScore ?? null,
        folder: run?.folder ?? null,
        failure,
      });
    };
    try {
      const best = leaders.at(-1);
      const track = {
        run: async (length: number | null) => lapOf(await train(length), target),
        round: (length: number) => allowedLength(length, init),
        isThorough: Boolean(space.favoredSeeds) && init.plan.lengths === 'searched',
      };
      const raced = best && (await race(track, best));
      const counted = raced ? runs : await runAlone(train, init);
      const standing = standingOf(counted.map((run) => lapOf(run, target)));
      const outcome = raced ?? (Number.isFinite(standing.lap.shortfall) ? 'better' : 'same');
      if (outcome === 'better') leaders.push(standing);
      record(standing, null);
      return outcome;
    } catch (error) {
      if (!(error instanceof MurmurError)) throw error;
      errors.push(error);
      record(null, error.message);
      return 'worse';
    }
  };
  const { best, withoutEffect } = await coordinateSearch(space, contest);
  if (errors.length === trials.length) throw errors[0];
  const leader = leaders.at(-1);
  // Trials without a score say nothing about a parameter's effect.
  return {
    ranges: space.ranges,
    seed,
    trials,
    best: leader && (space.favoredSeeds ?? 1) > 1 ? await bestOnAllSeeds(best, trials, leader.lap.length, init) : best,
    withoutEffect: leader ? withoutEffect : [],
    length: leader?.length ?? null,
  };
}

/** The best values of one seed are often close to instability, and fail with another seed. A tie goes to `best`. */
async function bestOnAllSeeds(
  best: ParameterValues,
  trials: readonly TuningTrial[],
  length: number | null,
  { space, firstSeed, target, train }: TuningInit,
): Promise<ParameterValues> {
  const tried = trials.map(({ parameters }) => parameters);
  const last = trials.filter(({ failure }) => failure === null).slice(-FINALISTS);
  const finalists = [...new Set([best, ...last.map(({ parameters }) => parameters)])];
  const seeds = Array.from({ length: space.favoredSeeds! }, (_, index) => (firstSeed + index) % 2 ** 32);
  const shortfalls = await inSequence(finalists, async (tuned) => {
    const runs = await inSequence(seeds, (seed) => train({ seed, length, tuned }, tried.indexOf(tuned) + 1));
    return sum(runs.map((run) => lapOf(run, target).shortfall));
  });
  return finalists[shortfalls.indexOf(Math.min(...shortfalls))]!;
}

/** Measures a trial that has no other to race against. */
async function runAlone(
  train: (length: number | null) => Promise<Run & Trial>,
  { target, range, plan: { lengths, maxMinutes } }: TuningInit,
): Promise<(Run & Trial)[]> {
  if (lengths !== 'searched') return runLengths(train, lengths, target);
  let spentMs = 0;
  const timed = async (length: number | null) => {
    const run = await train(length);
    spentMs += run.tookMs;
    return { ...run, replicas: run.replicas.slice(0, 1) };
  };
  return searchLengths(timed, {
    target,
    range,
    firstRun: range.own === null ? undefined : await timed(null),
    rows: [],
    isRough: true,
    secondsToBeat: async () => null,
    isOutOfTime: () => spentMs >= MINUTE_MS * maxMinutes,
  });
}

function lapOf({ length, total, replicas: [result] }: Run & Trial, target: LoggedTarget): Lap {
  const shortfall = shortfallOf(result?.finalScore ?? null, target);
  if (length !== null) return { length, seconds: total.seconds, shortfall };
  // Without a length, only the crossing of the curve decides whether a run has met the target.
  if (result?.seconds == null)
    return { length, seconds: total.seconds, shortfall: Math.abs(shortfall) || Number.MIN_VALUE };
  return { length, seconds: result.seconds, shortfall: Math.min(0, shortfall) };
}

function allowedLength(wanted: number, { range, plan: { lengths } }: TuningInit): number {
  const distance = (length: number) => Math.abs(Math.log(length / wanted));
  if (lengths !== 'searched') return lengths.toSorted((a, b) => distance(a) - distance(b))[0]!;
  const length = Number(Math.max(wanted, range.shortest).toPrecision(2));
  return range.isWhole ? Math.max(1, Math.round(length)) : length;
}
