/** The runs of a comparison as tables, for other tools. */
import Papa from 'papaparse';
import type { Comparison, ReplicaResult, Run, Trial } from './comparison.ts';
import { shortfallOf } from './crossing.ts';
import { rowsOf } from './rows.ts';

const RUN_COLUMNS = ['scenario', 'system', 'peers', 'linkMbits', 'stepMs', 'seed', 'length', 'replica'];

interface Entry {
  readonly comparison: Comparison;
  /** The values of `RUN_COLUMNS`. */
  readonly identity: readonly unknown[];
  readonly run: Run & Trial;
  readonly result: ReplicaResult;
  /** Whether the table of results has its time from this run. */
  readonly isCounted: boolean;
}

/** One row per run and kind of replica. */
export function runsCsv(comparisons: readonly Comparison[]): string {
  const fields = [
    'learningRate',
    'reached',
    'counted',
    'seconds',
    'finalScore',
    'bytes',
    'samples',
    'fileBytes',
    'folder',
  ];
  const data = entriesOf(comparisons).map(({ comparison, identity, run, result, isCounted }) => {
    const isCrossing = run.length === null && result.seconds !== null;
    const { seconds, bytes, samples } = isCrossing ? result : run.total;
    const reached = isCrossing || shortfallOf(result.finalScore, comparison.target) <= 0;
    return [
      ...identity,
      run.learningRate,
      reached,
      isCounted,
      seconds,
      result.finalScore,
      bytes,
      samples,
      result.fileBytes,
      run.folder,
    ];
  });
  return csvOf([...RUN_COLUMNS, ...fields], data);
}

/** One row per score that a run has measured. */
export function curvesCsv(comparisons: readonly Comparison[]): string {
  const data = entriesOf(comparisons).flatMap(({ comparison, identity, result }) =>
    result.byTime.map(({ x, y }) => [...identity, x, comparison.target.metric, y]),
  );
  return csvOf([...RUN_COLUMNS, 'seconds', 'metric', 'score'], data);
}

/** A run that several settings share, such as one of the single machine, appears once. */
function entriesOf(comparisons: readonly Comparison[]): Entry[] {
  const entries = comparisons.flatMap((comparison) =>
    rowsOf(comparison).flatMap(({ system, replica, results }) => {
      const { peers, linkMbits, stepMs } = system.point;
      const asWritten = system.firstRuns.map((run) => ({ ...run, seed: comparison.firstSeed, length: null }));
      return [...asWritten, ...system.seeds.flat()].flatMap((run): Entry | [] => {
        const result = run.replicas.find((each) => each.replica === replica);
        if (result === undefined) return [];
        const identity = [
          comparison.name,
          system.name,
          peers,
          linkMbits,
          stepMs,
          run.seed,
          run.length,
          replica ?? 'dense',
        ];
        const isCounted = results.some((each) => each.run === run && each.seconds !== null);
        return { comparison, identity, run, result, isCounted };
      });
    }),
  );
  return [...new Map(entries.map((entry) => [JSON.stringify([entry.identity, entry.run.folder]), entry])).values()];
}

function csvOf(fields: readonly string[], data: readonly (readonly unknown[])[]): string {
  return `${Papa.unparse([fields, ...data] as unknown[][], { newline: '\n', escapeFormulae: true })}\n`;
}
