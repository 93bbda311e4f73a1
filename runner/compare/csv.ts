/** The runs of a comparison as tables, for other tools. */
import Papa from 'papaparse';
import type { Comparison, ReplicaResult, Run, Trial } from './comparison.ts';
import { shortfallOf } from './crossing.ts';
import type { ParameterValues } from './parameters.ts';
import { rowsOf } from './rows.ts';

const SYSTEM_COLUMNS = ['scenario', 'system', 'peers', 'linkMbits', 'stepMs'];
const RUN_COLUMNS = [...SYSTEM_COLUMNS, 'seed', 'length', 'replica'];

interface Entry {
  readonly comparison: Comparison;
  /** The values of `RUN_COLUMNS`. */
  readonly identity: readonly unknown[];
  readonly parameters: ParameterValues;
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
  const entries = entriesOf(comparisons);
  const paths = pathsIn(entries);
  const data = entries.map(({ comparison, identity, parameters, run, result, isCounted }) => {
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
      ...paths.map((path) => parameters[path]),
    ];
  });
  return csvOf([...RUN_COLUMNS, ...fields, ...paths], data);
}

/** One row per trial of each tuning. */
export function trialsCsv(comparisons: readonly Comparison[]): string {
  const entries = comparisons.flatMap((comparison) =>
    comparison.systems.flatMap(({ point: { peers, linkMbits, stepMs }, tunings, parameters }) =>
      tunings.flatMap(({ name, seed, trials, best }) =>
        trials.map((trial, index) => ({
          cells: [comparison.name, name, peers, linkMbits, stepMs, seed, index + 1, trial.parameters === best],
          trial,
          parameters: { ...parameters, ...trial.parameters },
        })),
      ),
    ),
  );
  const paths = pathsIn(entries);
  const fields = ['runs', 'seconds', 'length', 'finalScore', 'folder', 'failure'] as const;
  const data = entries.map(({ cells, trial, parameters }) => [
    ...cells,
    ...fields.map((field) => trial[field]),
    ...paths.map((path) => parameters[path]),
  ]);
  // Several settings may share the tuning of one machine.
  const distinct = new Map(data.map((row) => [JSON.stringify(row), row]));
  return csvOf([...SYSTEM_COLUMNS, 'seed', 'trial', 'chosen', ...fields, ...paths], [...distinct.values()]);
}

/** Returns the parameters that need a column of their own. */
function pathsIn(entries: readonly Pick<Entry, 'parameters'>[]): string[] {
  const paths = new Set(entries.flatMap(({ parameters }) => Object.keys(parameters)));
  return [...paths.difference(new Set(RUN_COLUMNS))];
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
      const asWritten = system.firstRuns.map((run): Run & Trial => ({
        ...run,
        seed: comparison.firstSeed,
        length: null,
      }));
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
        return { comparison, identity, parameters: { ...system.parameters, ...run.tuned }, run, result, isCounted };
      });
    }),
  );
  return [...new Map(entries.map((entry) => [JSON.stringify([entry.identity, entry.run.folder]), entry])).values()];
}

function csvOf(fields: readonly string[], data: readonly (readonly unknown[])[]): string {
  return `${Papa.unparse([fields, ...data] as unknown[][], { newline: '\n', escapeFormulae: true })}\n`;
}
