/** Decides which systems get another seed. */
import type { Comparison } from './comparison.ts';
import { contrast, measuredRatios } from './contrast.ts';
import { MAX_SEEDS } from './remedies.ts';
import { baselineOf, byTime, type Row, rowsOf } from './rows.ts';
import { standardError } from './trimmed-mean.ts';

export const DEFAULT_MINUTES = 30;
/** A clear verdict gets more seeds only within this time. */
export const REFINING_MINUTES = 4;
/** Fewer seeds say too little about their spread. */
const MIN_SEEDS = 3;
/** A ratio is precise enough to quote once it has this many seeds, and its logarithm has this standard error. */
export const MIN_QUOTED_SEEDS = 5;
const MAX_STANDARD_ERROR = 0.06;
/** The spread of seeds does not explain a ratio beyond this one. */
const DECISIVE_RATIO = 2;

/** The doubts that more seeds can remove. With few seeds, one miss leaves a system without a mean. */
const SEED_DOUBTS: readonly string[] = ['SEED_SPREAD', 'RUN_TOO_SHORT'];

/**
 * Returns the names of the systems whose results are not settled yet.
 *
 * @param mayRefine Whether there is time to make a clear result more precise.
 */
export function unsettledSystems(comparison: Comparison, mayRefine: boolean): Set<string> {
  const rows = rowsOf(comparison);
  const unsettled = new Set<string>();
  // Only the user can remove such a doubt.
  if (comparison.doubts.some(({ system }) => system === undefined)) return unsettled;
  for (const row of rows.filter(({ isHopeless }) => !isHopeless)) {
    const reference = referenceOf(row, rows);
    const rivals =
      row === reference ? rows.filter((each) => each !== row && referenceOf(each, rows) === row) : [reference];
    const isOpen = (other: Row) =>
      other.results.length >= row.results.length &&
      needsSeed(comparison, row === reference ? other : row, reference, mayRefine);
    const live = rivals.filter(({ isHopeless }) => !isHopeless);
    const isWanted = live.length > 0 ? live.some(isOpen) : needsSeedAlone(comparison, row, mayRefine);
    // One row should not be left without a confidence interval while the others get one.
    const isBehind = !row.system.isDeferred && row.results.length < Math.min(MIN_SEEDS, reference.results.length);
    if ((isWanted || isBehind) && row.system.seeds.length < MAX_SEEDS) unsettled.add(row.system.name);
  }
  return unsettled;
}

/** Returns the row that another is measured against: one machine with its kind of replica, or else the fastest. */
function referenceOf(row: Row, rows: readonly Row[]): Row {
  return baselineOf(row, rows) ?? byTime(rows.filter(({ replica }) => replica === row.replica))[0]!;
}

function needsSeed(comparison: Comparison, row: Row, reference: Row, mayRefine: boolean): boolean {
  const [faster, slower] = reference.system.isBaseline ? [row, reference] : [reference, row];
  const { doubts } = contrast(comparison, faster, slower);
  const { refines } = comparison.plan;
  if (doubts.length > 0)
    return doubts.every(({ code }) => (refines ? SEED_DOUBTS.includes(code) : code === 'SEED_SPREAD'));
  const logs = measuredRatios(comparison, faster, slower).map(Math.log);
  const isDecisive = logs.every((log) => Math.abs(log) >= Math.log(DECISIVE_RATIO));
  return refines && (mayRefine ? isImprecise(logs) : logs.length < MIN_SEEDS && !isDecisive);
}

function needsSeedAlone({ plan }: Comparison, { results }: Row, mayRefine: boolean): boolean {
  return plan.refines && mayRefine && isImprecise(results.map(({ seconds }) => Math.log(seconds ?? Number.NaN)));
}

/** A miss is not finite, and makes any result imprecise. */
function isImprecise(logs: readonly number[]): boolean {
  return logs.length < MIN_QUOTED_SEEDS || !(standardError(logs) <= MAX_STANDARD_ERROR);
}
