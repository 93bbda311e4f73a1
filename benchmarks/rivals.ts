import { existsSync } from 'node:fs';
import { copyFile, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Findings, RowResult } from '../runner/compare/findings.ts';
import { parametersText } from '../runner/compare/parameters.ts';
import { ownPeerCommand } from '../runner/local/supervised-peer.ts';
import { formatBytes, formatSeconds } from '../src/support/format.ts';
import { type Benchmark, type BenchmarkOptions, MANUAL_PAGE } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { outputOf } from './commands.ts';

/** `rate` is the best one for one machine. Murmuration takes it, and the others search around it. */
const WORKLOADS = [
  { name: 'gpt', title: 'GPT', data: 'text', loss: 2.15, rate: 0.004 },
  { name: 'diffusion', title: 'diffusion', data: 'mnist', loss: 0.44, rate: 0.004 },
  { name: 'recommender', title: 'embeddings', data: 'text', loss: 0.9, rate: 0.04 },
] as const;

type Workload = (typeof WORKLOADS)[number];

/** The headline's figure is that of the last comparison. */
function comparisonsOf({ name, rate }: Workload): Record<string, string[]> {
  const headline = [
    ...['--strategies=adaptive,sparseloco,diloco,one-machine', '--trials=10', `--set=adaptive:parameters.lr=${rate}`],
    ...['--set=diloco:parameters.local_steps=50..200', '--set=diloco:parameters.bits=4'],
  ];
  if (name !== 'gpt') return { headline };
  // Exchanging in every step takes dozens of times as long, which one model shows well enough.
  return {
    ddp: ['--strategies=ddp', '--trials=10'],
    powersgd: ['--strategies=powersgd', '--trials=8', '--lengths=680,1000'],
    headline,
  };
}

/** The README's headline: one PyTorch script with the default exchange and with tuned rivals, on the same simulated link. */
export const rivals: Benchmark = {
  name: 'rivals',
  page: MANUAL_PAGE,
  minutes: 180,
  isOptional: true,
  async run(options) {
    const table = [['model', 'system', 'time', '95% interval', 'ratio', 'sent', 'parameters']];
    for (const workload of WORKLOADS) {
      const rows: RowResult[] = [];
      for (const [name, flags] of Object.entries(comparisonsOf(workload))) {
        const file = join(options.out, `${workload.name}-${name}.json`);
        if (!options.cachedOnly && !existsSync(file)) await writeFile(file, await compare(workload, flags, options));
        if (!existsSync(file)) return NOT_MEASURED;
        rows.push(...(JSON.parse(await readFile(file, 'utf8')) as Findings).rows);
      }
      table.push(...cellsOf(workload, rows));
    }
    await copyFile(join(options.out, 'compare-gpt/figures/time-to-target.svg'), 'docs/time-to-target.svg');
    return markdownTable(table);
  },
};

function compare(
  { name, data, loss, rate }: Workload,
  flags: readonly string[],
  { datasets, out, python }: BenchmarkOptions,
): Promise<string> {
  const path = datasets[data];
  if (path === undefined) throw new Error(`${name} needs the path of its data set`);
  const { module, execArgv } = ownPeerCommand();
  return outputOf([
    ...[process.execPath, ...execArgv, module, 'compare', `--target=loss=${loss}`, `--out=${out}`, '--json'],
    ...['--links=230kbit', '--steps=50ms', '--latency=12ms', '--tune', '--seeds=3', '--max-minutes=600'],
    ...[`--set=name=${name}`, `--set=parameters.lr=${rate / 2}..${2 * rate}`, ...flags],
    ...['--', python, 'python/benchmarks/slow_link/train.py', name, path, '--steps={length}', '--lr={lr}'],
  ]);
}

function cellsOf({ title, loss }: Workload, rows: readonly RowResult[]): string[][] {
  const meanOf = ({ seconds }: RowResult) => seconds?.mean ?? Number.MAX_VALUE;
  const ours = meanOf(rows.find(({ name }) => name === 'adaptive')!);
  return rows
    .toSorted((a, b) => meanOf(a) - meanOf(b))
    .map(({ name, seconds, bytes, parameters: { name: _, ...parameters } }, index) => [
      index === 0 ? `${title}, to a loss of ${loss}` : '',
      name === 'adaptive' ? '**Murmuration**' : name,
      seconds === null ? 'missed' : formatSeconds(seconds.mean),
      seconds?.high ? `${formatSeconds(seconds.low!)} to ${formatSeconds(seconds.high)}` : '',
      seconds === null ? '' : String(Number((seconds.mean / ours).toPrecision(2))),
      bytes ? formatBytes(bytes) : '',
      parametersText(parameters),
    ]);
}
