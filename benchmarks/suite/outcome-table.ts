import { formatSeconds } from '../../src/support/format.ts';
import { markdownTable } from '../blocks.ts';
import { formatRingShare } from '../ring.ts';
import type { Outcome } from './outcomes.ts';

const TITLES = [
  'workload',
  'Mbit/s',
  'alone',
  'synchronous',
  'swarm',
  'gain',
  "of DDP's bytes",
  'computing',
  'time',
  'all-reduce',
];

/** Formats one row per outcome, and a count of the rows that miss a threshold. */
export function outcomeTable(outcomes: readonly Outcome[]): string {
  return `${markdownTable([TITLES, ...outcomes.map(formatRow)])}\n\n${formatMissCount(outcomes)}`;
}

function formatMissCount(outcomes: readonly Outcome[]): string {
  const missed = outcomes.filter(({ misses }) => Object.values(misses).includes(true)).length;
  return `The default misses a threshold in ${missed === 0 ? 'none' : missed} of the ${outcomes.length} cases.`;
}

function formatRow(outcome: Outcome): string[] {
  const { workload, link, alone, synchronous, swarm, gain, allReduceSeconds, misses } = outcome;
  const score = (value: number) => (workload.metric === 'accuracy' ? percent(value) : value.toFixed(3));
  return [
    workload.title,
    String(link),
    ...[alone, synchronous, swarm].map(score),
    marked(gain === null ? 'references within noise' : percent(gain), misses.gain),
    formatRingShare(outcome.ringShare),
    marked(percent(outcome.computeShare), misses.computeShare),
    marked(formatSeconds(outcome.seconds), misses.time),
    allReduceSeconds === null ? 'never reaches it' : formatSeconds(allReduceSeconds),
  ];
}

function percent(share: number): string {
  return `${(100 * share).toFixed(1)}%`;
}

function marked(text: string, isMiss: boolean): string {
  return isMiss ? `**${text} (miss)**` : text;
}
