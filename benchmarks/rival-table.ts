import { markdownTable } from './blocks.ts';
import { oneMachineTo } from './one-machine.ts';
import type { Candidate, Score } from './rival-run.ts';

export const TITLES: Readonly<Record<Candidate['system'], string>> = {
  murmuration: 'Murmuration',
  alone: 'one machine',
  hivemind: 'hivemind',
  powersgd: 'PowerSGD',
  ddp: 'DDP',
};

export interface Trial extends Candidate {
  readonly scores: readonly Score[];
}

export const endOf = ({ scores }: Trial): Score => scores.at(-1)!;

/** Returns the trial of each system that has the lowest final loss. */
export function bestOf(trials: readonly Trial[]): Trial[] {
  const sorted = trials.toSorted((a, b) => endOf(a).loss - endOf(b).loss);
  return sorted.filter((trial) => trial === sorted.find(({ system }) => system === trial.system));
}

/** Compares the best configuration of each system with two runs of one machine, and lists the others. */
export function formatRivals(trials: readonly Trial[], short: Trial, long: Trial): string {
  const best = bestOf(trials);
  const rows = [...best, short, long].map((trial) => {
    const { steps, seconds, loss } = endOf(trial);
    const speedUp = oneMachineTo(loss, endOf(short), endOf(long)).seconds / seconds;
    const ratio = trial.system === 'alone' ? '' : speedUp.toFixed(2);
    return [labelOf(trial), String(steps), `${seconds.toFixed(0)} s`, loss.toFixed(3), ratio];
  });
  const table = markdownTable([['system', 'steps', 'time', 'validation loss', 'speed-up by the clock'], ...rows]);
  const others = trials.filter((trial) => !best.includes(trial));
  const losses = others.map((trial) => `${labelOf(trial)}: ${endOf(trial).loss.toFixed(3)}`);
  return others.length === 0 ? table : `${table}\n\nOther settings: ${losses.join('; ')}.`;
}

export function labelOf({ system, settings }: Candidate): string {
  const listed = Object.entries(settings).map((entry) => entry.join(' '));
  return listed.length === 0 ? TITLES[system] : `${TITLES[system]} (${listed.join(', ')})`;
}
