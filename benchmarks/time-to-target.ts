import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as Plot from '@observablehq/plot';
import type { ComparisonResult } from '../api/index.ts';
import type { RowResult } from '../runner/compare/findings.ts';
import { ownPeerCommand } from '../runner/local/peer-process.ts';
import { formatBytes } from '../src/support/format.ts';
import type { Benchmark, BenchmarkOptions } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { cacheOutput, outputOf, readCachedOutput } from './commands.ts';
import { COLORS, svgOf } from './svg.ts';

const RATE = 'training.learningRate';
const BATCH = 'training.batchSize';
const PARTITIONS = 'exchange.partitions';
/** A smaller batch would not make the step of a GPU any faster. */
const MINIMA: Settings = { [BATCH]: 32, [PARTITIONS]: 1 };
const SIMULATED = ['--steps=50ms', '--set=simulation.links.latencyMs=10'];
const COMPLETE_RUNS = ['--seeds=3', '--lengths=30000,42000,60000,85000,120000,170000,240000,340000'];
/** Only these also run as real processes. The others would spend half an hour on their links. */
const REAL = ['adaptive', 'one-machine', 'sparseloco'];

type Settings = Readonly<Record<string, number>>;

/** Each system's title, and the settings at which its search begins. */
const SYSTEMS: Readonly<Record<string, readonly [string, Settings]>> = {
  adaptive: ['Murmuration', {}],
  'one-machine': ['one machine', { [RATE]: 0.025 }],
  sparseloco: ['SparseLoCo', { [RATE]: 0.05 }],
  dgc: ['DGC', { [RATE]: 0.05, [BATCH]: 32 }],
  ako: ['Ako', { [RATE]: 0.1, [BATCH]: 128, [PARTITIONS]: 4 }],
  'all-reduce': ['all-reduce', { [RATE]: 0.4, [BATCH]: 128 }],
};

/** Runs `murmur compare` on the README's scenario, with the default exchange and tuned baselines. */
export const timeToTarget: Benchmark = {
  name: 'time-to-target',
  minutes: 40,
  isOptional: true,
  async run(options) {
    const [simulatedFile, realFile] = [join(options.out, 'simulated.json'), join(options.out, 'real.json')];
    if (!options.cachedOnly) {
      const compare = await compareCommand(options);
      const tuned: Record<string, string[]> = {};
      for (const [name, [, start]] of Object.entries(SYSTEMS))
        tuned[name] = flagsOf(name, await search(compare, name, start));
      const commandFor = (names: string[]) => [
        ...compare,
        ...COMPLETE_RUNS,
        `--strategies=${names}`,
        ...names.flatMap((name) => tuned[name]!),
      ];
      await cacheOutput(simulatedFile, [...commandFor(Object.keys(SYSTEMS)), ...SIMULATED]);
      await cacheOutput(realFile, [...commandFor(REAL), '--mode=hosts', '--seeds=1']);
    }
    const [simulated] = await readCachedOutput<ComparisonResult>(simulatedFile);
    const [real] = await readCachedOutput<ComparisonResult>(realFile);
    if (simulated === undefined || real === undefined) return NOT_MEASURED;
    await writeFile('docs/time-to-target.svg', plotOf(simulated.rows, real.rows));
    const rows = simulated.rows.map((row) => [
      titleOf(row),
      timeText(row),
      formatBytes(row.bytes),
      timeText(real.rows.find(({ name }) => name === row.name)),
    ]);
    return markdownTable([['system', 'simulated', 'sent', 'real processes'], ...rows]);
  },
};

async function compareCommand({ out, datasets }: BenchmarkOptions): Promise<string[]> {
  const scenario = join(out, 'mnist.ts');
  await writeFile(scenario, /```ts\n(.*?)```/s.exec(await readFile('README.md', 'utf8'))![1]!);
  const { module, execArgv } = ownPeerCommand();
  const data = datasets.mnist ? [`--set=data.path=${datasets.mnist}`] : [];
  return [
    process.execPath,
    ...execArgv,
    module,
    'compare',
    scenario,
    ...data,
    '--backend=native',
    '--links=20mbit',
    `--out=${out}`,
    '--json',
  ];
}

function flagsOf(system: string, settings: Settings): string[] {
  return Object.entries(settings).map(([field, value]) => `--set=${system}:${field}=${value}`);
}

/** Halves or doubles one setting at a time, until none of that is faster. Its seed is not among the compared ones. */
async function search(compare: readonly string[], system: string, start: Settings): Promise<Settings> {
  const secondsOf = async (settings: Settings) => {
    const flags = [`--strategies=${system}`, ...flagsOf(system, settings)];
    // A miss has the exit code 3.
    const output = await outputOf([...compare, ...SIMULATED, '--seed=0', '--seeds=1', ...flags]).catch((error) =>
      error.code === 3 ? error.stdout : Promise.reject(error),
    );
    const row = (JSON.parse(output) as ComparisonResult).rows[0]!;
    console.log(`${flags.join(' ')}: ${timeText(row)}`);
    return row.seconds?.mean ?? Number.POSITIVE_INFINITY;
  };
  const neighbors = Object.entries(start).flatMap(([field, value]) =>
    [2 * value, value / 2].filter((each) => each >= (MINIMA[field] ?? 0)).map((each) => ({ ...start, [field]: each })),
  );
  const seconds = neighbors.length === 0 ? 0 : await secondsOf(start);
  for (const neighbor of neighbors) if ((await secondsOf(neighbor)) < seconds) return search(compare, system, neighbor);
  return start;
}

function titleOf({ name }: RowResult): string {
  return SYSTEMS[name]![0];
}

function timeText(row: RowResult | undefined): string {
  if (row === undefined) return '';
  return row.seconds === null ? 'missed' : `${row.seconds.mean.toFixed(row.seconds.mean < 10 ? 1 : 0)} s`;
}

function plotOf(simulated: readonly RowResult[], real: readonly RowResult[]): string {
  const panels = { 'simulated, 50 ms per step': simulated, 'real processes that share two cores': real };
  const bars = Object.entries(panels).flatMap(([panel, rows]) =>
    rows.map((row) => ({ panel, title: titleOf(row), seconds: row.seconds?.mean ?? 0, row })),
  );
  const at = { fx: 'panel', x: 'seconds', y: 'title' };
  const order = simulated.toSorted(
    (a, b) => (a.seconds?.mean ?? Number.MAX_VALUE) - (b.seconds?.mean ?? Number.MAX_VALUE),
  );
  return svgOf({
    width: 860,
    height: 260,
    marginLeft: 110,
    marginTop: 30,
    marginBottom: 44,
    ariaLabel: 'Time to target',
    x: { label: 'seconds to 97% accuracy', labelAnchor: 'center', labelArrow: 'none', insetRight: 40 },
    y: { label: null, tickSize: 0, domain: order.map(titleOf) },
    fx: { label: null, domain: Object.keys(panels) },
    marks: [
      Plot.barX(bars, { ...at, fill: ({ row }) => COLORS.at(row.name === 'adaptive' ? 0 : -1) }),
      Plot.text(bars, { ...at, text: ({ row }) => timeText(row), textAnchor: 'start', dx: 6 }),
    ],
  });
}
