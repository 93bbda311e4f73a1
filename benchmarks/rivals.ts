import { existsSync } from 'node:fs';
import { copyFile, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Findings, RowResult } from '../runner/compare/findings.ts';
import { parametersText } from '../runner/compare/parameters.ts';
import { ownPeerCommand } from '../runner/local/supervised-peer.ts';
import { formatBytes, formatSeconds } from '../src/support/format.ts';
import type { Benchmark, BenchmarkOptions } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { outputOf } from './commands.ts';

const ALL_SYSTEMS = 'adaptive,sparseloco,diloco,powersgd,ddp,one-machine';
/** Sending a gradient in each step takes dozens of times as long, which one model shows well enough. */
const FAST_SYSTEMS = 'adaptive,sparseloco,diloco,one-machine';

/** `rate` is the best one for one machine. Murmuration takes it, and the others search around it. */
const WORKLOADS = [
  { name: 'gpt', title: 'GPT', data: 'text', loss: 2.15, rate: 0.004, systems: ALL_SYSTEMS },
  { name: 'diffusion', title: 'diffusion', data: 'mnist', loss: 0.44, rate: 0.004, systems: FAST_SYSTEMS },
  { name: 'recommender', title: 'embeddings', data: 'text', loss: 0.5, rate: 0.04, systems: FAST_SYSTEMS },
] as const;

type Workload = (typeof WORKLOADS)[number];

/** The README's headline: one PyTorch script with the default exchange and with tuned rivals, on the same simulated link. */
export const rivals: Benchmark = {
  name: 'rivals',
  isPublished: true,
  minutes: 120,
  isOptional: true,
  async run(options) {
    const rows: string[][] = [];
    for (const workload of WORKLOADS) {
      const file = join(options.out, `${workload.name}.json`);
      if (!options.cachedOnly && !existsSync(file)) await writeFile(file, await compare(workload, options));
      if (!existsSync(file)) return NOT_MEASURED;
      rows.push(...rowsOf(workload, JSON.parse(await readFile(file, 'utf8'))));
    }
    await copyFile(join(options.out, 'compare-gpt/figures/time-to-target.svg'), 'docs/time-to-target.svg');
    return markdownTable([['model', 'system', 'time', '95% interval', 'ratio', 'sent', 'parameters'], ...rows]);
  },
};

function compare(
  { name, data, loss, rate, systems }: Workload,
  { datasets, out, python }: BenchmarkOptions,
): Promise<string> {
  const path = datasets[data];
  if (path === undefined) throw new Error(`${name} needs the path of its data set`);
  const { module, execArgv } = ownPeerCommand();
  const settings = [
    `name=${name}`,
    `parameters.lr=${rate / 2}..${2 * rate}`,
    `adaptive:parameters.lr=${rate}`,
    'diloco:parameters.local_steps=50..200',
    'diloco:parameters.bits=4',
  ];
  return outputOf([
    ...[process.execPath, ...execArgv, module, 'compare', `--strategies=${systems}`, `--target=loss=${loss}`],
    ...['--links=230kbit', '--steps=50ms', '--latency=12ms', '--tune', '--trials=10', '--seeds=3', '--max-minutes=600'],
    ...settings.map((setting) => `--set=${setting}`),
    ...[`--out=${out}`, '--json', '--', python, 'python/benchmarks/slow_link/train.py', name, path],
    ...['--steps={length}', '--lr={lr}'],
  ]);
}

function rowsOf({ title, loss }: Workload, { rows }: Findings): string[][] {
  const meanOf = ({ seconds }: RowResult) => seconds?.mean ?? Number.POSITIVE_INFINITY;
  const ours = meanOf(rows.find(({ name }) => name === 'adaptive')!);
  return rows
    .toSorted((a, b) => meanOf(a) - meanOf(b))
    .map(({ name, seconds, bytes, parameters }, index) => [
      index === 0 ? `${title}, to a loss of ${loss}` : '',
      name === 'adaptive' ? '**Murmuration**' : name,
      seconds === null ? 'missed' : formatSeconds(seconds.mean),
      seconds?.high ? `${formatSeconds(seconds.low!)} to ${formatSeconds(seconds.high)}` : '',
      seconds === null ? '' : (seconds.mean / ours).toFixed(2),
      bytes ? formatBytes(bytes) : '',
      parametersText(parameters),
    ]);
}
