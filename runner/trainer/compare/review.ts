import type { Scenario } from '../../../scenarios/define-scenario.ts';
import type { LoggedTarget } from '../../../scenarios/script-scenario.ts';
import { formatList } from '../../../src/support/format.ts';
import type { MeasuredSystem, Review, TrialPlan } from '../../compare/comparison.ts';
import { costOf, type Row, rowsOf } from '../../compare/rows.ts';
import { type Estimate, trimmedMean } from '../../compare/trimmed-mean.ts';
import { CODING_TEXTS } from '../../results/summary/simulation-lines.ts';
import type { Contestant } from './contestants.ts';
import type { TrainerRun } from './trainer-run.ts';
import { formatRate, TUNING_RUNS } from './tune-learning-rate.ts';

export interface Conditions {
  /** The scenario's name. */
  readonly scenario: string;
  /** How the peers were run. */
  readonly mode: 'simulated' | 'real' | 'hosts';
  /** The link speed, or null if the scenario's own was used. */
  readonly link: string | null;
  /** The step time, or null if the scenario's own was used. */
  readonly step: string | null;
}

export interface Entry {
  readonly contestant: Contestant;
  readonly scenario: Scenario;
  /** The assignments that apply only to this system. */
  readonly overrides: readonly string[];
  /** See `System`. */
  readonly isDeferred: boolean;
}

/** The keys of `compare.json` that only the trainer has. */
export interface TrainerResults extends Conditions {
  /** The number of seeds that were run. */
  readonly seeds: number;
  /** The time, bytes and samples that each strategy needed to reach the target. */
  readonly systems: readonly SystemResult[];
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
  /** @deprecated Never set, because every run is measured. */
  readonly followed?: number;
  /** The time of the shortest complete run that meets the target, by which systems are compared. */
  readonly timeToTargetSeconds: Estimate | null;
  /** @deprecated Equal to `timeToTargetSeconds`. */
  readonly trainingSeconds: Estimate | null;
  /** The mean `startupSeconds` of the runs. Only its part that is spent on joining counts toward the time to target. */
  readonly loadingSeconds: Mean | null;
  readonly bytesToTarget: Mean | null;
  readonly samplesToTarget: Mean | null;
  readonly finalScore: Mean | null;
}

export interface ReviewInit {
  readonly plan: TrialPlan;
  readonly warnings: readonly string[];
  readonly conditions: Conditions;
  readonly entries: readonly Entry[];
  readonly target: LoggedTarget;
  /** The tuned learning rates by system. */
  readonly rates: ReadonlyMap<string, number>;
}

export function reviewOf(measured: readonly MeasuredSystem<TrainerRun>[], init: ReviewInit): Review<TrainerResults> {
  const rows = rowsOf({ ...init, systems: measured });
  const systems = measured.map((system) => resultOf(rows.find((row) => row.system === system)!, init));
  const json = { ...init.conditions, seeds: Math.max(...systems.map(({ runs }) => runs)), systems };
  return { doubts: [], warnings: init.warnings, notes: notesOn(systems, init), json };
}

function resultOf({ system: { name }, results }: Row<TrainerRun>, { rates }: ReviewInit): SystemResult {
  const mean = (estimate: Estimate | null): Mean | null => estimate && { mean: estimate.mean };
  return {
    name,
    ...(rates.has(name) && { tunedRate: rates.get(name)! }),
    runs: results.length,
    missed: results.filter(({ seconds }) => seconds === null).length,
    trainingSeconds: costOf(results, ({ seconds }) => seconds),
    timeToTargetSeconds: costOf(results, ({ seconds }) => seconds),
    loadingSeconds: mean(trimmedMean(results.flatMap(({ run }) => run.loadingSeconds ?? []))),
    bytesToTarget: mean(costOf(results, ({ bytes }) => bytes)),
    samplesToTarget: mean(costOf(results, ({ samples }) => samples)),
    finalScore: mean(trimmedMean(results.flatMap(({ finalScore }) => finalScore ?? []))),
  };
}

function notesOn(systems: readonly SystemResult[], { conditions, entries, rates }: ReviewInit): string[] {
  const notes = entries.flatMap(({ contestant, overrides }) =>
    overrides.length > 0 ? `The settings of ${contestant.name} are ${formatList(overrides)}.` : [],
  );
  if (rates.size > 0) {
    const tuned = formatList([...rates].map(([name, rate]) => `${formatRate(rate)} for ${name}`));
    notes.push(`Each learning rate was tuned in ${TUNING_RUNS} runs on a separate seed: ${tuned}.`);
  } else if (notes.length === 0) {
    const exception = systems.some(({ name }) => name === 'hivemind')
      ? ', which hivemind divides by the square root of the number of peers'
      : '';
    notes.push(`All systems use the scenario's learning rate${exception}; --tune gives each its own.`);
  }
  const coding = entries[0]?.scenario.simulation.coding;
  if (conditions.mode === 'simulated' && coding) notes.push(`Coding time was ${CODING_TEXTS[coding]}.`);
  return notes;
}
