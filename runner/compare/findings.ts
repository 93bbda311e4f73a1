import { formatBytes, formatCount, formatList, formatQuantity, formatSeconds } from '../../src/support/format.ts';
import { formatLogged } from '../summary/logged-values.ts';
import { rangeText } from '../summary/simulation-lines.ts';
import type { Comparison } from './comparison.ts';
import { type SpeedUp, speedUpOf } from './contrast.ts';
import { costOf, type Row, rowsOf } from './rows.ts';
import { scheduleWarning } from './schedules.ts';
import { type Estimate, trimmedMean } from './trimmed-mean.ts';
import { type Verdict, verdictOf } from './verdict.ts';

/** The results of one kind of replica of one system. A cost is null if too many seeds have missed the target. */
export interface RowResult {
  readonly name: string;
  readonly system: string;
  /** How the replica is compressed, or null if it is dense. */
  readonly replica: string | null;
  readonly seeds: number;
  /** The number of seeds that have reached the target. */
  readonly reached: number;
  readonly seconds: Estimate | null;
  /** Null without one machine that has the same kind of replica. */
  readonly speedUp: SpeedUp | null;
  /** The shortest length that has met the target, for each seed that has one. */
  readonly lengths: readonly number[];
  readonly bytes: number | null;
  readonly samples: number | null;
  readonly finalScore: number | null;
}

/** The keys of `compare.json` that all workloads have. */
export interface Findings extends Verdict {
  /** The table, with one row per system and kind of replica. */
  readonly rows: readonly RowResult[];
  /** What may distort the results, including the peers' own warnings. */
  readonly warnings: readonly string[];
  /** Sentences on the method. */
  readonly notes: readonly string[];
}

export function findingsOf(comparison: Comparison, args: readonly string[]): Findings {
  const rows = rowsOf(comparison);
  const baseline = rows.find(({ system }) => system.isBaseline);
  const warnings = comparison.systems.flatMap(({ name, seeds }) => {
    const codes = [...new Set(seeds.flat().flatMap((run) => run.warnings))];
    return codes.length === 0 ? [] : `With ${name}, peers warned of ${formatList(codes)}; see the runs' folders.`;
  });
  const seeds = Math.max(...rows.map(({ results }) => results.length));
  const notes = [
    comparison.lengths.length > 0
      ? 'Each time is that of the shortest complete run that meets the target, with join and finish.'
      : 'Times count from the first step.',
    seeds === 1
      ? 'There was one seed; pass --seeds for more.'
      : `Figures are means of ${formatQuantity(seeds, 'seed')}.`,
  ];
  const verdict = verdictOf(comparison, args);
  const schedule = verdict.outcome === 'pays' ? scheduleWarning(baseline!, rows) : null;
  return {
    ...verdict,
    rows: rows.map((row) => resultOf(row, baseline)),
    warnings: [...new Set(comparison.warnings), ...(schedule === null ? [] : [schedule]), ...warnings],
    notes: [...notes, ...comparison.notes],
  };
}

function resultOf(row: Row, baseline: Row | undefined): RowResult {
  const { name, system, replica, results, seconds } = row;
  const reached = results.filter((result) => result.seconds !== null);
  return {
    name,
    system: system.name,
    replica,
    seeds: results.length,
    reached: reached.length,
    seconds,
    speedUp: baseline ? speedUpOf(row, baseline) : null,
    lengths: reached.flatMap(({ run }) => run.length ?? []),
    bytes: costOf(results, ({ bytes }) => bytes)?.mean ?? null,
    samples: costOf(results, ({ samples }) => samples)?.mean ?? null,
    finalScore: trimmedMean(results.flatMap(({ finalScore }) => finalScore ?? []))?.mean ?? null,
  };
}

/** Returns the table with its header. Empty columns are dropped, and so is a speed-up that cannot be trusted. */
export function tableOf({ target, unit }: Comparison, { rows, outcome }: Findings): string[][] {
  const columns: [title: string, cellOf: (row: RowResult) => string | null][] = [
    ['system', ({ name }) => name],
    ['time to target', ({ seconds }) => (seconds ? formatSeconds(seconds.mean) : 'not reached')],
    [
      '95% interval',
      ({ seconds }) =>
        seconds?.low == null ? null : `${formatSeconds(seconds.low)} to ${formatSeconds(seconds.high)}`,
    ],
    [
      'speed-up',
      ({ speedUp }) =>
        speedUp && outcome !== 'cannot-tell' ? `${speedUp.isLowerBound ? '> ' : ''}${speedUp.factor.toFixed(2)}` : null,
    ],
    ['length', ({ lengths }) => (lengths.length > 0 ? rangeText(lengths) : null)],
    ['reached', ({ reached, seeds }) => `${reached} of ${seeds}`],
    [`final ${target.metric}`, ({ finalScore }) => formatLogged(finalScore)],
    ['sent', ({ bytes }) => (bytes === null ? null : formatBytes(bytes))],
    [unit, ({ samples }) => (samples === null ? null : formatCount(samples))],
  ];
  const shown = columns.filter(([, cellOf]) => rows.some((row) => cellOf(row) !== null));
  return [shown.map(([title]) => title), ...rows.map((row) => shown.map(([, cellOf]) => cellOf(row) ?? '–'))];
}
