import { type MeasuredSystem, ONE_MACHINE, type Review, type TrialPlan } from '../../runner/compare/comparison.ts';
import { parameterName } from '../../runner/compare/parameters.ts';
import { costOf, type Row, rowsOf } from '../../runner/compare/rows.ts';
import { type Estimate, trimmedMean } from '../../runner/compare/trimmed-mean.ts';
import { CODING_TEXTS } from '../../runner/results/summary/simulation-lines.ts';
import type { LoggedTarget } from '../../src/config/metrics.ts';
import { assign } from '../../src/config/overrides.ts';
import { formatList } from '../../src/support/format.ts';
import { ignoredText } from '../resolver/ignored-settings.ts';
import { baselineDoubts, oversizeDoubts, oversizeTexts } from './doubts.ts';
import { type Entry, fieldOf } from './entries.ts';
import { RATE } from './strategy-ranges.ts';
import type { TrainerRun } from './trainer-run.ts';

export interface Conditions {
  /** The scenario's name. */
  readonly scenario: string;
  /** How the peers were run. */
  readonly mode: 'simulated' | 'real' | 'hosts';
  /** The number of peers in each swarm. */
  readonly peers: number;
  /** The link speed, or null if the scenario's own was used. */
  readonly link: string | null;
  /** The step time, or null if the scenario's own was used. */
  readonly step: string | null;
}

/** The keys of `compare.json` that only the trainer has. */
export interface TrainerResults extends Conditions {
  /** The number of seeds that were run. */
  readonly seeds: number;
  /** The time, bytes and samples that each strategy needed to reach the target. */
  readonly systems: readonly SystemResult[];
}

export interface SystemSettings {
  readonly training: { readonly learningRate: number };
  readonly [field: string]: unknown;
}

interface Mean {
  readonly mean: number;
}

/** One system's results with the kind of replica that shard 0 has, as written to `compare.json`. A mean is null if too many runs missed the target. */
export interface SystemResult {
  readonly name: string;
  /** The tuned learning rate. Omitted if the scenario's was used. */
  readonly tunedRate?: number;
  readonly runs: number;
  /** The number of runs that missed the target. */
  readonly missed: number;
  /** The time of the shortest complete run that meets the target, by which systems are compared. */
  readonly timeToTargetSeconds: Estimate | null;
  /** The mean `startupSeconds` of the runs. Only its part that is spent on joining counts toward the time to target. */
  readonly loadingSeconds: Mean | null;
  readonly bytesToTarget: Mean | null;
  readonly samplesToTarget: Mean | null;
  readonly finalScore: Mean | null;
  /** Its settings under the names of a scenario's fields, with the limit from which the search for its length starts. */
  readonly settings: SystemSettings;
}

export interface ReviewInit {
  readonly plan: TrialPlan;
  readonly conditions: Conditions;
  readonly entries: readonly Entry[];
  readonly target: LoggedTarget;
  /** By strategy, the paths of the parameters that `--tune` has left alone, because they have no range. */
  readonly untuned: ReadonlyMap<string, readonly string[]>;
  /** See `SystemResult`. */
  readonly settings: ReadonlyMap<string, SystemSettings>;
}

export function reviewOf(measured: readonly MeasuredSystem<TrainerRun>[], init: ReviewInit): Review<TrainerResults> {
  const rows = rowsOf({ ...init, systems: measured });
  const systems = measured.map((system) => resultOf(rows.find((row) => row.system === system)!, init));
  const json = { ...init.conditions, seeds: Math.max(...systems.map(({ runs }) => runs)), systems };
  const entries = init.entries.filter((entry) => measured.some(({ name }) => name === entry.name));
  const alone = entries.filter(({ contestant }) => contestant.name === ONE_MACHINE);
  const isSet = alone.some(({ variant }) => RATE in variant.own);
  const isTuned = measured.some((system) => system.isBaseline && hasTunedRate(system));
  const doubts = [...oversizeDoubts(rows), ...baselineDoubts(rows, { isTuned, isSet })];
  const oversized = doubts.length > 0 ? [] : oversizeTexts(rows).map((text) => `The score is met, but ${text}.`);
  return {
    doubts,
    warnings: [...ignoredWarnings(entries), ...oversized],
    notes: notesOn(rows, { ...init, entries }),
    json,
  };
}

function hasTunedRate({ tunings }: MeasuredSystem): boolean {
  return tunings.some(({ ranges }) => RATE in ranges);
}

function resultOf({ system, results, seconds }: Row<TrainerRun>, { settings }: ReviewInit): SystemResult {
  const { name } = system;
  const mean = (estimate: Estimate | null): Mean | null => estimate && { mean: estimate.mean };
  const given = Object.entries(results[0]!.run.tuned ?? {}).reduce(
    (changed, [path, value]) => assign(changed, path.split('.'), value),
    settings.get(name)!,
  );
  const learningRate = results[0]!.run.learningRate!;
  return {
    name,
    ...(hasTunedRate(system) && { tunedRate: learningRate }),
    runs: results.length,
    missed: results.filter((result) => result.seconds === null).length,
    timeToTargetSeconds: seconds,
    loadingSeconds: mean(trimmedMean(results.flatMap(({ run }) => run.loadingSeconds ?? []))),
    bytesToTarget: mean(costOf(results, ({ bytes }) => bytes)),
    samplesToTarget: mean(costOf(results, ({ samples }) => samples)),
    finalScore: mean(trimmedMean(results.flatMap(({ finalScore }) => finalScore ?? []))),
    settings: { ...given, training: { ...given.training, learningRate } },
  };
}

/** Returns one warning for all systems that ignore the same settings. */
function ignoredWarnings(entries: readonly Entry[]): string[] {
  const texts = new Set(entries.flatMap(({ ignored }) => ignored.map(ignoredText)));
  return [...texts].map((text) => {
    const systems = entries.filter(({ ignored }) => ignored.map(ignoredText).includes(text));
    return `With ${formatList([...new Set(systems.map(({ contestant }) => contestant.name))])}: ${text} (SETTINGS_IGNORED).`;
  });
}

function notesOn(rows: readonly Row<TrainerRun>[], { conditions, entries, untuned }: ReviewInit): string[] {
  const settings = entries.flatMap(({ contestant, variant, overrides }) => {
    const fixed = overrides.filter((text) => !(fieldOf(text) in variant.swept));
    return fixed.length > 0 ? `The settings of ${contestant.name} are ${formatList(fixed)}.` : [];
  });
  const notes = [...new Set(settings)];
  // A swarm has one rate for all of its replicas.
  const rates = rows
    .filter(({ system }) => hasTunedRate(system))
    .map(
      ({ name, system, results }) => `${results[0]!.run.learningRate} for ${system.isBaseline ? name : system.name}`,
    );
  if (rates.length > 0) notes.push(`These learning rates were tuned: ${formatList([...new Set(rates)])}.`);
  if (rows.some(({ system }) => !(system.isBaseline || hasTunedRate(system) || system.swept?.[RATE] !== undefined)))
    notes.push("The swarms' learning rates were not tuned; --tune gives each strategy its own.");
  for (const [name, paths] of untuned)
    notes.push(
      `${name} names no range for ${formatList(paths.map(parameterName))}; to tune one, pass --set ${name}:${paths[0]}=LOW..HIGH.`,
    );
  const coding = entries[0]?.scenario.simulation.coding;
  if (conditions.mode === 'simulated' && coding) notes.push(`Coding time was ${CODING_TEXTS[coding]}.`);
  return notes;
}
