import { formatBytes, formatCount, formatPercent, formatSeconds } from '../../src/support/format.ts';
import { markdownTable } from './blocks.ts';
import type { Candidate, RivalRun, Score, Workload } from './rival-run.ts';

export const OURS = 'murmuration';

export interface Trial {
  readonly candidate: Candidate;
  readonly run: RivalRun;
}

interface Result extends Trial {
  readonly isReached: boolean;
  /** The first score that reaches the target, or else the last one. */
  readonly score: Score;
}

export function labelOf({ system, settings }: Candidate): string {
  const named = Object.entries(settings).map(([name, value]) => `${name} ${value}`);
  return `\`${system}\` (${named.join(', ') || 'defaults'})`;
}

/** Formats the best configuration of each system as a Markdown table, fastest first, and says which system won. */
export function formatRivals(workload: Workload, trials: readonly Trial[]): string {
  const ranked = trials.map((trial) => resultOf(workload, trial)).sort(byMerit);
  const best = ranked.filter((result) => result === ranked.find(isSystem(result.candidate.system)));
  const titles = ['system', `time to ${formatPercent(workload.target)}`, 'loading', 'samples', 'bytes'];
  const table = markdownTable([
    [...titles, "bytes against DDP's ring", 'last accuracy'],
    ...best.map((result) => rowOf(workload, result)),
  ]);
  const others = ranked
    .filter((result) => !best.includes(result))
    .map((result) => `${labelOf(result.candidate)}: ${timeOf(result)}`);
  const notes = [...verdictOf(best), ...(others.length > 0 ? [`Also tried: ${others.join('; ')}.`] : [])];
  return [table, ...notes].join('\n\n');
}

function resultOf({ target }: Workload, trial: Trial): Result {
  const reached = trial.run.scores.find(({ accuracy }) => accuracy >= target);
  return { ...trial, isReached: reached !== undefined, score: reached ?? trial.run.scores.at(-1)! };
}

function isSystem(name: string): (result: Result) => boolean {
  return ({ candidate }) => candidate.system === name;
}

/** Orders by time to the target, and those that missed it by accuracy. */
function byMerit(one: Result, other: Result): number {
  if (one.isReached !== other.isReached) return one.isReached ? -1 : 1;
  return one.isReached ? one.score.seconds - other.score.seconds : other.score.accuracy - one.score.accuracy;
}

function timeOf({ isReached, score }: Result): string {
  const time = formatSeconds(score.seconds);
  return isReached ? time : `missed, ${formatPercent(score.accuracy)} after ${time}`;
}

function rowOf({ peers, batch }: Workload, result: Result): string[] {
  const { candidate, run, score } = result;
  // In each step, a ring all-reduce sends the float32 gradient 2 (n - 1) times in all.
  const ringBytes = (score.samples / (peers * batch)) * 2 * (peers - 1) * 4 * run.parameters;
  const saving = ringBytes / score.bytes;
  return [
    labelOf(candidate),
    timeOf(result),
    formatSeconds(run.loadingSeconds),
    formatCount(score.samples),
    formatBytes(score.bytes),
    saving > 1 ? `1/${saving.toFixed(1)}` : (1 / saving).toFixed(2),
    formatPercent(run.scores.at(-1)!.accuracy),
  ];
}

/** Compares ours with the best rival. Empty unless both ran. */
function verdictOf(ranked: readonly Result[]): string[] {
  const ours = ranked.find(isSystem(OURS));
  const rival = ranked.find((result) => result !== ours);
  if (ours === undefined || rival === undefined) return [];
  const name = `\`${rival.candidate.system}\``;
  if (!rival.isReached) return [ours.isReached ? `Only \`${OURS}\` reached the target.` : 'All missed the target.'];
  if (!ours.isReached) return [`${name} wins, because \`${OURS}\` missed the target.`];
  const ratio = ours.score.seconds / rival.score.seconds;
  const share = `\`${OURS}\` takes ${ratio.toFixed(2)} times as long`;
  return [ratio > 1 ? `${name} wins: ${share}.` : `${share} as the best rival, ${name}.`];
}
