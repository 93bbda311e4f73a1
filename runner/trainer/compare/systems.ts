import { formatScore } from '../../../src/support/format.ts';
import type { Summary } from '../../summary/summary.ts';
import { type ComparedRun, trainingSecondsOf } from './compared-run.ts';
import { type Estimate, trimmedMean } from './trimmed-mean.ts';

/** A training system and its runs, one per seed, in seed order. */
export interface System {
  readonly name: string;
  /** The tuned learning rate, or null if the scenario's was used. */
  readonly rate: number | null;
  readonly runs: readonly ComparedRun[];
}

/** The results of several systems under one setting. */
export interface Comparison {
  readonly scenario: string;
  readonly mode: Summary['mode'] | 'hosts';
  /** The requested link speed, or null if the scenario's was used. */
  readonly link: string | null;
  /** The requested step time, or null if the scenario's was used. */
  readonly step: string | null;
  readonly target: Summary['target'];
  readonly systems: readonly System[];
}

interface Mean {
  readonly mean: number;
}

/** One system's results, as written to `compare.json`. A mean is null if too many runs missed the target. */
export interface SystemResult {
  readonly name: string;
  /** The tuned learning rate. Omitted if the scenario's was used. */
  readonly tunedRate?: number;
  readonly runs: number;
  /** The number of runs that missed the target. */
  readonly missed: number;
  /** The number of runs that were extrapolated instead of measured. Omitted if there are none. */
  readonly followed?: number;
  /** The time from the first step to the target, by which systems are compared. */
  readonly trainingSeconds: Estimate | null;
  /** The time to the target, including loading. */
  readonly timeToTargetSeconds: Estimate | null;
  /** The part of the time to target that was spent before the first step. */
  readonly loadingSeconds: Mean | null;
  readonly bytesToTarget: Mean | null;
  readonly samplesToTarget: Mean | null;
  readonly finalScore: Mean | null;
}

export function resultOf({ name, rate, runs }: System): SystemResult {
  const followed = runs.filter(({ follows }) => follows).length;
  const toTarget = (of: (run: ComparedRun) => number | null) => trimmedMean(runs.map((run) => of(run) ?? Infinity));
  const mean = (estimate: Estimate | null): Mean | null => estimate && { mean: estimate.mean };
  return {
    name,
    ...(rate === null ? {} : { tunedRate: rate }),
    runs: runs.length,
    missed: runs.filter(({ seconds }) => seconds === null).length,
    ...(followed > 0 ? { followed } : {}),
    trainingSeconds: notBelowZero(toTarget(trainingSecondsOf)),
    timeToTargetSeconds: notBelowZero(toTarget(({ seconds }) => seconds)),
    loadingSeconds: mean(trimmedMean(runs.flatMap(({ loadingSeconds }) => loadingSeconds ?? []))),
    bytesToTarget: mean(toTarget(({ bytes }) => bytes)),
    samplesToTarget: mean(toTarget(({ samples }) => samples)),
    finalScore: mean(trimmedMean(runs.flatMap(({ finalScore }) => finalScore ?? []))),
  };
}

/** Clamps the lower bound to 0. A few runs that are far apart can otherwise give a negative time. */
function notBelowZero(estimate: Estimate | null): Estimate | null {
  return estimate?.low == null ? estimate : { ...estimate, low: Math.max(0, estimate.low) };
}

/** The number of seeds. A system that missed the target twice may have fewer runs. */
function seedsOf(systems: readonly System[]): number {
  return Math.max(...systems.map(({ runs }) => runs.length));
}

/** The content of `compare.json`, which `murmur compare --json` also prints. */
export function comparisonJson({ scenario, mode, link, step, systems }: Comparison) {
  return { scenario, mode, link, step, seeds: seedsOf(systems), systems: systems.map(resultOf) };
}

/** One sentence on which system was fastest, by how much, and whether the difference is significant. */
export function verdict({ target, systems }: Comparison): string {
  const { metric, value } = target;
  const goal = `${metric} ${formatScore(value, metric)}`;
  const placed = systems
    .flatMap((system) => {
      const time = resultOf(system).trainingSeconds;
      return time === null ? [] : [{ system, seconds: time.mean }];
    })
    .sort((one, other) => one.seconds - other.seconds);
  const [first, second] = placed;
  if (first === undefined) return `No system reached ${goal} in enough runs to be timed.`;
  if (second === undefined) {
    return systems.length === 1
      ? `${first.system.name} reached ${goal}. No other system was compared.`
      : `Only ${first.system.name} reached ${goal} in enough runs to be timed.`;
  }
  const names = [first.system.name, second.system.name] as const;
  const speed = speedOver(first.system, second.system);
  if (speed === null)
    return `${names[0]} reached ${goal} before ${names[1]}, but there are too few seeds on which both reached it.`;
  const times = `${speed.mean.toFixed(2)} times as fast as ${names[1]}`;
  if (speed.low === null || speed.high === null) {
    return `${names[0]} reached ${goal} ${times}, but with so few runs this may be chance.`;
  }
  const interval = `95 % interval ${speed.low.toFixed(2)} to ${speed.high.toFixed(2)}`;
  return speed.low > 1
    ? `${names[0]} won: it reached ${goal} ${times} (${interval}).`
    : `${names[0]} reached ${goal} ${times}, but the difference is not significant (${interval}).`;
}

/** The geometric mean speedup of one system over another on the same seeds. Null if either missed too often. */
function speedOver(one: System, other: System): Estimate | null {
  const ratios = one.runs.flatMap((run) => {
    const paired = other.runs.find(({ seed }) => seed === run.seed);
    const theirs = (paired && trainingSecondsOf(paired)) ?? Infinity;
    const ours = trainingSecondsOf(run) ?? Infinity;
    return ours === Infinity && theirs === Infinity ? [] : [Math.log(theirs / ours)];
  });
  const estimate = trimmedMean(ratios);
  if (estimate === null) return null;
  const { mean, low, high } = estimate;
  return {
    mean: Math.exp(mean),
    low: low === null ? null : Math.exp(low),
    high: high === null ? null : Math.exp(high),
  };
}
