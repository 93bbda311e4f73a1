import { formatBytes, formatCount, formatList, formatSeconds } from '../../src/support/format.ts';
import { BUILD } from '../../src/version.ts';
import { formatLogged } from '../results/summary/logged-values.ts';
import { rangeText } from '../results/summary/simulation-lines.ts';
import { isRoutine } from '../results/summary/warning-lines.ts';
import { commandWith } from './command-line.ts';
import type { Comparison } from './comparison.ts';
import { contrast, type SpeedUp, type SpeedUpRange, speedUpOf, speedUpRangeOf } from './contrast.ts';
import { countsCompleteRuns } from './lengths.ts';
import { type ParameterValues, parametersText } from './parameters.ts';
import { baselineOf, costOf, type Row, rowsOf } from './rows.ts';
import { scheduleWarning } from './schedules.ts';
import { superlinearNotes } from './superlinear.ts';
import { type Estimate, MIN_RUNS_TO_TRIM, trimmedMean } from './trimmed-mean.ts';
import { tuningNotes, tuningWarnings, widenedRanges } from './tuning/remarks.ts';
import { outcomeOf, speedUpRangeText, type Verdict, verdictOf } from './verdict.ts';

export const TUNED_COLUMN = 'tuned parameters';
const SAME_SEEDS_NOTE = 'Each speed-up uses only those seeds that both the row and one machine have run.';

/** The results of one kind of replica of one system. A cost is null if too many seeds have missed the target. */
export interface RowResult {
  readonly name: string;
  readonly system: string;
  /** How the replica is compressed, or null if it is dense. */
  readonly replica: string | null;
  /** The values that `--set` has given, and those that were tuned, by the path of their field. */
  readonly parameters: ParameterValues;
  /** Null if no range was searched. */
  readonly tuning: {
    readonly trials: number;
    readonly chosen: ParameterValues;
    /** The new ends of each range that the search has gone beyond. */
    readonly widened: Readonly<Record<string, readonly [low: number, high: number]>>;
  } | null;
  readonly seeds: number;
  /** The number of seeds that have reached the target. */
  readonly reached: number;
  readonly seconds: Estimate | null;
  /** Null without one machine that has the same kind of replica. */
  readonly speedUp: SpeedUp | null;
  /** The speed-ups that the seeds and lengths leave possible. Null without such a machine, and for that machine itself. */
  readonly speedUpRange: SpeedUpRange | null;
  /** The verdict on this row alone, against that machine. Null in the same cases. */
  readonly outcome: 'pays' | 'does-not-pay' | 'cannot-tell' | null;
  /** The shortest length that has met the target, for each seed that has one. */
  readonly lengths: readonly number[];
  /** The peak learning rate. Null for a script. */
  readonly learningRate: number | null;
  readonly bytes: number | null;
  readonly samples: number | null;
  readonly finalScore: number | null;
  /** The size of the model file, if one was saved. */
  readonly fileBytes: number | null;
}

/** The keys of `compare.json` that all workloads have. */
export interface Findings extends Verdict {
  /** The table, with one row per system and kind of replica. */
  readonly rows: readonly RowResult[];
  /** What the rows' lengths count. Null for a script. */
  readonly lengthUnit: Comparison['lengthUnit'];
  /** What may distort the results, including the peers' own warnings. */
  readonly warnings: readonly string[];
  /** Sentences on the method. */
  readonly notes: readonly string[];
  readonly provenance: Provenance;
}

/** How a result was made. */
export interface Provenance {
  /** The command that gives it again. */
  readonly command: string;
  /** The release of Murmuration, and the digest of its source. */
  readonly version: string;
  readonly seeds: readonly number[];
}

export function findingsOf(comparison: Comparison, args: readonly string[]): Findings {
  const rows = rowsOf(comparison);
  const seeds = rangeText(rows.map(({ results }) => results.length));
  const isTrimmed = rows.some(({ results }) => results.length >= MIN_RUNS_TO_TRIM);
  const trimming = isTrimmed ? `; with ${MIN_RUNS_TO_TRIM} or more, the highest and the lowest value are dropped` : '';
  const notes = [
    countsCompleteRuns(comparison)
      ? 'Each time is that of the shortest complete run that meets the target, with join, finish and any final evaluation.'
      : 'Times count from the first step.',
    seeds === '1' ? 'There was one seed; pass --seeds for more.' : `Figures are means of ${seeds} seeds${trimming}.`,
    ...(rows.some((row) => row.results.length < (baselineOf(row, rows)?.results.length ?? 0)) ? [SAME_SEEDS_NOTE] : []),
  ];
  const verdict = verdictOf(comparison, args);
  const schedule = verdict.outcome === 'pays' ? scheduleWarning(rows[0]!, rows) : null;
  const isVoid = comparison.doubts.some(({ voidsSpeedUp }) => voidsSpeedUp);
  const count = Math.max(...rows.map(({ results }) => results.length));
  const tunings = comparison.systems.flatMap((system) => system.tunings);
  return {
    ...verdict,
    rows: rows.map((row) => resultOf(comparison, row, isVoid ? undefined : baselineOf(row, rows))),
    lengthUnit: comparison.lengthUnit,
    warnings: [
      ...new Set(comparison.warnings),
      ...(schedule === null ? [] : [schedule]),
      ...tunings.flatMap(tuningWarnings),
      ...runWarnings(rows),
    ],
    notes: [
      ...(isVoid ? [] : superlinearNotes(comparison, rows)),
      ...notes,
      ...tuningNotes(tunings, comparison.firstSeed),
      ...comparison.notes,
    ],
    provenance: {
      command: commandWith(args, {}),
      version: BUILD,
      seeds: Array.from({ length: count }, (_, index) => comparison.firstSeed + index),
    },
  };
}

/** Returns the warnings of the runs that the times come from. Runs that a search has discarded are often far too short. */
function runWarnings(rows: readonly Row[]): string[] {
  const byCode = new Map<string, { readonly message: string; readonly systems: Set<string> }>();
  for (const { system, results } of rows) {
    for (const { code, message } of results.flatMap(({ run }) => run.warningMessages)) {
      if (!isRoutine(code) && !byCode.has(code)) byCode.set(code, { message, systems: new Set() });
      byCode.get(code)?.systems.add(system.name);
    }
  }
  return [...byCode].map(([code, { message, systems }]) => `With ${formatList([...systems])}, ${message} (${code}).`);
}

function resultOf(comparison: Comparison, row: Row, baseline: Row | undefined): RowResult {
  const { name, system, replica, results, seconds } = row;
  const rival = baseline === row ? undefined : baseline;
  const reached = results.filter((result) => result.seconds !== null);
  const { tuned } = results[0]!.run;
  const tuning = system.tunings.find(({ best }) => best === tuned);
  return {
    name,
    system: system.name,
    replica,
    parameters: { ...system.parameters, ...tuned },
    tuning: tuning ? { trials: tuning.trials.length, chosen: tuning.best, widened: widenedRanges(tuning) } : null,
    seeds: results.length,
    reached: reached.length,
    seconds,
    speedUp: baseline ? speedUpOf(row, baseline) : null,
    speedUpRange: rival ? speedUpRangeOf(comparison, row, rival) : null,
    outcome: rival ? outcomeOf(contrast(comparison, row, rival)) : null,
    lengths: reached.flatMap(({ run }) => run.trainedLength ?? run.length ?? []),
    learningRate: results[0]?.run.learningRate ?? null,
    bytes: costOf(results, ({ bytes }) => bytes)?.mean ?? null,
    samples: costOf(results, ({ samples }) => samples)?.mean ?? null,
    finalScore: trimmedMean(results.flatMap(({ finalScore }) => finalScore ?? []))?.mean ?? null,
    fileBytes: trimmedMean(results.flatMap(({ fileBytes }) => fileBytes ?? []))?.mean ?? null,
  };
}

/** A speed-up that is in doubt is shown as a range. */
export function speedUpText({ speedUp, speedUpRange, outcome }: RowResult, findings: Findings): string | null {
  if ((outcome ?? findings.outcome) === 'cannot-tell') return speedUpRange && speedUpRangeText(speedUpRange);
  return speedUp && `${speedUp.isLowerBound ? '> ' : ''}${speedUp.factor.toFixed(2)}`;
}

/** Returns the table with its header. Empty columns are dropped. */
export function tableOf({ target, unit, lengthUnit, systems }: Comparison, findings: Findings): string[][] {
  const { rows } = findings;
  const isCompressed = rows.some(({ replica }) => replica !== null);
  const hasRates = new Set(rows.map(({ learningRate }) => learningRate)).size > 1;
  const times = rows.flatMap(({ seconds }) => seconds?.mean || []);
  const isRanked = times.length > 1 && !isCompressed && !systems.some(({ isBaseline }) => isBaseline);
  const columns: [title: string, cellOf: (row: RowResult) => string | null][] = [
    ['system', ({ name }) => name],
    ['time to target', ({ seconds }) => (seconds ? formatSeconds(seconds.mean) : 'not reached')],
    [
      '95% interval',
      ({ seconds }) =>
        seconds?.low == null ? null : `${formatSeconds(seconds.low)} to ${formatSeconds(seconds.high)}`,
    ],
    ['speed-up', (row) => speedUpText(row, findings)],
    ['relative time', ({ seconds }) => (isRanked && seconds ? (seconds.mean / Math.min(...times)).toFixed(2) : null)],
    [
      lengthUnit ? `length (${lengthUnit})` : 'length',
      ({ lengths }) => (lengths.length > 0 ? rangeText(lengths) : null),
    ],
    ['learning rate', ({ learningRate }) => (hasRates ? `${learningRate}` : null)],
    ['reached', ({ reached, seeds }) => `${reached} of ${seeds}`],
    [`final ${target.metric}`, ({ finalScore }) => formatLogged(finalScore)],
    ['model file', ({ fileBytes }) => (isCompressed && fileBytes ? formatBytes(fileBytes) : null)],
    ['sent', ({ bytes }) => (bytes === null ? null : formatBytes(bytes))],
    [unit, ({ samples }) => (samples === null ? null : formatCount(samples))],
    ['trials', ({ tuning }) => tuning && `${tuning.trials}`],
    [TUNED_COLUMN, ({ tuning }) => tuning && parametersText(tuning.chosen)],
  ];
  const shown = columns.filter(([, cellOf]) => rows.some((row) => cellOf(row) !== null));
  return [shown.map(([title]) => title), ...rows.map((row) => shown.map(([, cellOf]) => cellOf(row) ?? '–'))];
}
