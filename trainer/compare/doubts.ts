/** Finds what makes a comparison of the built-in trainer unfair or pointless. */

import { type Doubt, ONE_MACHINE } from '../../runner/compare/comparison.ts';
import { baselineOf, costOf, type Row } from '../../runner/compare/rows.ts';
import { formatBytes } from '../../src/support/format.ts';
import type { TrainerRun } from './trainer-run.ts';

/** With a suitable learning rate, one machine rarely needs more samples than a swarm. This many times as many is suspect. */
const MISTUNED_SAMPLES = 1.5;

type TrainerRow = Row<TrainerRun>;

export interface BaselineRate {
  readonly isTuned: boolean;
  /** Whether `--set` has given one machine a learning rate of its own. */
  readonly isSet: boolean;
}

export function baselineDoubts(rows: readonly TrainerRow[], { isTuned, isSet }: BaselineRate): Doubt[] {
  const pairs = rows.flatMap((row) => {
    const baseline = baselineOf(row, rows) as TrainerRow | undefined;
    return baseline === undefined || baseline === row || row.seconds === null ? [] : { row, baseline };
  });
  const diverged = pairs.flatMap(({ baseline }) => baseline.results).find(({ run }) => run.hasDiverged)?.run;
  const doubt = { code: 'BASELINE_MISTUNED', voidsSpeedUp: true };
  if (isTuned) {
    if (diverged === undefined) return [];
    const reason = `${ONE_MACHINE} diverges with seed ${diverged.seed} at its tuned learning rate of ${diverged.learningRate}`;
    return [{ ...doubt, reason, flags: { set: `${ONE_MACHINE}:training.learningRate=${diverged.learningRate! / 2}` } }];
  }
  const samplesOf = ({ results }: TrainerRow) =>
    costOf(results, ({ samples }) => samples)?.mean ?? Number.POSITIVE_INFINITY;
  const isMistuned = pairs.some(({ row, baseline }) => samplesOf(baseline) > MISTUNED_SAMPLES * samplesOf(row));
  if (diverged === undefined && !isMistuned) return [];
  const reason = `${ONE_MACHINE} ${diverged ? 'diverges' : 'needs far more samples than a swarm'}, and its learning rate was not tuned`;
  const advice = isSet ? { advice: `remove --set ${ONE_MACHINE}:training.learningRate` } : {};
  return [{ ...doubt, reason, ...advice, flags: { 'no-tune': false } }];
}

/** Describes each row whose model meets the target's score, but not its size. */
export function oversizeTexts(rows: readonly TrainerRow[]): string[] {
  return rows.flatMap(({ name, results }) => {
    const result = results.find(({ isTooLarge }) => isTooLarge);
    return result
      ? `the model file of ${name} has ${formatBytes(result.fileBytes)}, which exceeds target.replicaBytes`
      : [];
  });
}

export function oversizeDoubts(rows: readonly TrainerRow[]): Doubt[] {
  const [reason] = oversizeTexts(rows);
  if (reason === undefined || rows.some(({ seconds }) => seconds !== null)) return [];
  return [{ code: 'FILE_TOO_LARGE', reason, advice: 'raise that limit, or set compression.goal to it', flags: {} }];
}
