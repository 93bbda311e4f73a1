import type { ComparisonResult, RowResult } from '../api/index.ts';
import { ownPeerCommand } from '../runner/local/supervised-peer.ts';
import { formatBytes } from '../src/support/format.ts';
import { markdownTable } from './blocks.ts';
import { outputOf } from './commands.ts';

export const RATE = 'training.learningRate';
export const BATCH = 'training.batchSize';
export const MOMENTUM = 'training.momentum';

const TITLES = {
  adaptive: 'Murmuration',
  'one-machine': 'one machine',
  ako: 'Ako',
  sparseloco: 'SparseLoCo',
  dgc: 'DGC',
  'all-reduce': 'all-reduce',
  'parameter-server': 'parameter server',
};

export type System = keyof typeof TITLES;
/** Maps scenario fields to their values. */
export type Settings = Readonly<Record<string, number>>;
export type Result = RowResult & { readonly settings: Settings };

/** Returns the start of a command that compares systems on 20 Mbit/s links. */
export function compareCommand(scenario: string, out: string): string[] {
  const { module, execArgv } = ownPeerCommand();
  const flags = ['--backend=native', '--links=20mbit', `--out=${out}`, '--json'];
  return [process.execPath, ...execArgv, module, 'compare', scenario, ...flags];
}

/** Runs a comparison of only one system. */
export async function measure(compare: readonly string[], system: System, settings: Settings): Promise<Result> {
  const assignments = Object.entries(settings).map(([field, value]) => `--set=${system}:${field}=${value}`);
  const command = [...compare, `--strategies=${system}`, ...assignments];
  // A miss has the exit code 3.
  const output = await outputOf(command).catch((error) => (error.code === 3 ? error.stdout : Promise.reject(error)));
  const row = (JSON.parse(output) as ComparisonResult).rows[0]!;
  console.log(`murmur ${command.slice(command.indexOf('compare')).join(' ')}: ${timeText(row)}`);
  return { ...row, settings };
}

export function titleOf({ name }: RowResult): string {
  return TITLES[name as System];
}

export function timeText({ seconds }: RowResult): string {
  return seconds === null ? 'missed' : `${seconds.mean.toFixed(0)} s`;
}

export function fastestFirst(results: readonly Result[]): Result[] {
  const meanOf = ({ seconds }: Result) => seconds?.mean ?? Number.MAX_VALUE;
  return results.toSorted((a, b) => meanOf(a) - meanOf(b));
}

export function timeTable(results: readonly Result[]): string {
  const alone = results.find(({ name }) => name === 'one-machine')!.seconds;
  const rows = fastestFirst(results).map((result) => {
    const { settings, seconds, bytes } = result;
    const assignments = Object.entries(settings).map(([field, value]) => `${field.split('.').at(-1)}=${value}`);
    return [
      titleOf(result),
      assignments.join(', ') || 'unchanged',
      timeText(result),
      seconds?.high ? `${seconds.low!.toFixed(0)} to ${seconds.high.toFixed(0)} s` : '',
      alone && seconds ? (alone.mean / seconds.mean).toFixed(2) : '',
      result.name === 'one-machine' ? '' : formatBytes(bytes),
    ];
  });
  return markdownTable([['system', 'settings', 'time', '95% interval', 'speed-up', 'sent'], ...rows]);
}
