import { formatScore } from '../../src/support/format.ts';
import type { Summary } from '../summary/summary.ts';
import type { ComparedRun } from './compared-run.ts';
import { type Estimate, trimmedMean } from './estimate.ts';

/** A way to train, and its runs: one a seed, in the order of the seeds. */
export interface System {
  readonly name: string;
  /** The learning rate that was found for it; null where it has the scenario's. */
  readonly rate: number | null;
  readonly runs: readonly ComparedRun[];
}

/** Several systems under one setting. */
export interface Comparison {
  readonly scenario: string;
  readonly mode: Summary['mode'] | 'hosts';
  /** Rate of each peer's line as it was asked for; null where the scenario says it. */
  readonly link: string | null;
  /** The same of what a simulated machine takes for a step. */
  readonly step: string | null;
  readonly target: Summary['target'];
  readonly systems: readonly System[];
}

interface Mean {
  readonly mean: number;
}

/** One system's row of `compare.json`; null is what too many of its runs did not reach. */
export interface SystemResult {
  readonly name: string;
  /** Left out where the scenario says it. */
  readonly tunedRate?: number;
  readonly runs: number;
  readonly missed: number;
  /** Runs that were not made, but follow from others; left out where there are none. */
  readonly followed?: number;
  readonly timeToTargetSeconds: Estimate | null;
  /** Of this time, before the first step. */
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
    timeToTargetSeconds: notBelowZero(toTarget(({ seconds }) => seconds)),
    loadingSeconds: mean(trimmedMean(runs.flatMap(({ loadingSeconds }) => loadingSeconds ?? []))),
    bytesToTarget: mean(toTarget(({ bytes }) => bytes)),
    samplesToTarget: mean(toTarget(({ samples }) => samples)),
    finalScore: mean(trimmedMean(runs.flatMap(({ finalScore }) => finalScore ?? []))),
  };
}

/** Two runs far apart have an interval that reaches below it, where no time is. */
function notBelowZero(estimate: Estimate | null): Estimate | null {
  return estimate?.low == null ? estimate : { ...estimate, low: Math.max(0, estimate.low) };
}

/** Who misses twice of many gets no more runs. */
function seedsOf(systems: readonly System[]): number {
  return Math.max(...systems.map(({ runs }) => runs.length));
}

/** What `compare.json` and the last line of `murmur compare --json` say. */
export function comparisonJson({ scenario, mode, link, step, systems }: Comparison) {
  return { scenario, mode, link, step, seeds: seedsOf(systems), systems: systems.map(resultOf) };
}

/** Says which system won, by how much, and whether the interval allows saying so. */
export function verdict({ target, systems }: Comparison): string {
  const { metric, value } = target;
  const goal = `${metric} ${formatScore(value, metric)}`;
  const placed = systems
    .flatMap((system) => {
      const time = resultOf(system).timeToTargetSeconds;
      return time === null ? [] : [{ system, seconds: time.mean }];
    })
    .sort((one, other) => one.seconds - other.seconds);
  const [first, second] = placed;
  if (first === undefined) return `No system reached ${goal} often enough for a time.`;
  if (second === undefined) {
    return systems.length === 1
      ? `${first.system.name} reached ${goal}, and there was no other to compare it with.`
      : `Only ${first.system.name} reached ${goal} often enough for a time.`;
  }
  const names = [first.system.name, second.system.name] as const;
  const speed = speedOver(first.system, second.system);
  if (speed === null) return `${names[0]} reached ${goal} before ${names[1]}, but too few seeds reached it with both.`;
  const times = `${speed.mean.toFixed(2)} times as fast as ${names[1]}`;
  if (speed.low === null || speed.high === null) {
    return `${names[0]} reached ${goal} ${times}, in too few runs for an interval: this may be chance.`;
  }
  const interval = `95 % interval ${speed.low.toFixed(2)} to ${speed.high.toFixed(2)}`;
  return speed.low > 1
    ? `${names[0]} won: it reached ${goal} ${times} (${interval}).`
    : `${names[0]} reached ${goal} ${times}, but the ${interval} does not allow saying that it is faster.`;
}

/** How many times as fast one system is as another on the same seeds, by the geometric mean; null where either missed too often. */
function speedOver(one: System, other: System): Estimate | null {
  const ratios = one.runs.flatMap(({ seed, seconds }) => {
    const theirs = other.runs.find((run) => run.seed === seed)?.seconds ?? Infinity;
    const ours = seconds ?? Infinity;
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
