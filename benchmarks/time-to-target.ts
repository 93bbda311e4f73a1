import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ComparisonResult } from '../api/index.ts';
import type { RowResult } from '../runner/compare/findings.ts';
import { ownPeerCommand } from '../runner/local/supervised-peer.ts';
import { formatBytes } from '../src/support/format.ts';
import type { Benchmark, BenchmarkOptions } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { outputOf, readCachedOutput } from './commands.ts';
import { timeText, timeToTargetPlot } from './time-to-target-plot.ts';

const RATE = 'training.learningRate';
const BATCH = 'training.batchSize';
/** The page whose first script is the scenario. */
const SCENARIO_PAGE = 'docs/guides/scenarios.md';
/** The settings of that scenario. */
const SCENARIO = { batchSize: 32, samples: 180_000 };
/** A smaller batch would not make the step of a GPU any faster. */
const MINIMA: Settings = { [BATCH]: SCENARIO.batchSize };
const SIMULATED = ['--steps=50ms', '--set=simulation.links.latencyMs=10'];
const LENGTHS = [30_000, 42_000, 60_000, 85_000, 120_000, 170_000, 240_000, 340_000];
const MODES: Readonly<Record<string, readonly string[]>> = {
  simulated: [...SIMULATED, '--seeds=3'],
  real: ['--mode=hosts', '--seeds=1'],
};
/** Only these also run as real processes. The others would spend half an hour on their links. */
const REAL = ['adaptive', 'one-machine', 'sparseloco'];

type Settings = Readonly<Record<string, number>>;
type Result = RowResult & { readonly settings: string };

/** Each system's title, and the settings at which its search begins. */
const SYSTEMS: Readonly<Record<string, readonly [string, Settings]>> = {
  adaptive: ['Murmuration', {}],
  'one-machine': ['one machine', { [RATE]: 0.025 }],
  sparseloco: ['SparseLoCo', { [RATE]: 0.05 }],
  dgc: ['DGC', { [RATE]: 0.1, [BATCH]: 32 }],
  'all-reduce': ['all-reduce', { [RATE]: 0.4, [BATCH]: 128 }],
};

/** Runs `murmur compare` on the manual's MNIST scenario, with the default exchange and tuned baselines. */
export const timeToTarget: Benchmark = {
  name: 'time-to-target',
  minutes: 40,
  isOptional: true,
  async run(options) {
    const fileOf = (name: string, mode: string) => join(options.out, `${name}-${mode}.json`);
    const names = Object.keys(SYSTEMS);
    if (!options.cachedOnly) {
      const compare = await compareCommand(options);
      for (const name of names) {
        const isMissing = (mode: string) => !existsSync(fileOf(name, mode));
        const modes = Object.keys(MODES).filter((mode) => isMissing(mode) && (mode !== 'real' || REAL.includes(name)));
        if (modes.length === 0) continue;
        const { settings, row } = await search(compare, name, SYSTEMS[name]![1]);
        // Another seed rarely needs less than half of the samples.
        const lengths = LENGTHS.filter((length) => length > (row.samples ?? SCENARIO.samples) / 2);
        for (const mode of modes) {
          const command = [...compare, ...flagsOf(name, settings), `--lengths=${lengths}`, ...MODES[mode]!];
          await writeFile(
            fileOf(name, mode),
            JSON.stringify({ ...(await rowOf(command)), settings: settingsText(settings) }),
          );
        }
      }
    }
    const rowsIn = async (mode: string) =>
      (await Promise.all(names.map((name) => readCachedOutput<Result>(fileOf(name, mode))))).flat();
    const [simulated, real] = [await rowsIn('simulated'), await rowsIn('real')];
    if (simulated.length < names.length || real.length < REAL.length) return NOT_MEASURED;
    const timeOf = (row: RowResult) => ({ title: titleOf(row), seconds: row.seconds });
    await writeFile('docs/time-to-target.svg', timeToTargetPlot(simulated.map(timeOf), real.map(timeOf)));
    const rows = simulated.map((row) => [
      titleOf(row),
      row.settings,
      timeText(row),
      formatBytes(row.bytes),
      real.filter(({ name }) => name === row.name).map(timeText)[0] ?? '',
    ]);
    return markdownTable([['system', 'settings', 'simulated', 'sent', 'real processes'], ...rows]);
  },
};

async function compareCommand({ out, datasets }: BenchmarkOptions): Promise<string[]> {
  const scenario = join(out, 'mnist.ts');
  await writeFile(scenario, /```ts\n(.*?)```/s.exec(await readFile(SCENARIO_PAGE, 'utf8'))![1]!);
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
  const assignments = Object.entries(settings).map(([field, value]) => `--set=${system}:${field}=${value}`);
  return [`--strategies=${system}`, ...assignments];
}

async function rowOf(command: readonly string[]): Promise<RowResult> {
  // A miss has the exit code 3.
  const output = await outputOf(command).catch((error) => (error.code === 3 ? error.stdout : Promise.reject(error)));
  const row = (JSON.parse(output) as ComparisonResult).rows[0]!;
  console.log(`murmur ${command.slice(command.indexOf('compare')).join(' ')}: ${timeText(row)}`);
  return row;
}

/** Halves or doubles one setting at a time, until none of that is faster. Its seed is not among the compared ones. */
async function search(
  compare: readonly string[],
  system: string,
  start: Settings,
): Promise<{ settings: Settings; row: RowResult }> {
  const tryOut = (settings: Settings) => {
    const scale = Math.sqrt((settings[BATCH] ?? SCENARIO.batchSize) / SCENARIO.batchSize);
    // A larger batch needs more samples.
    const limit = scale > 1 ? { 'limits.samples': Math.round(scale * SCENARIO.samples) } : {};
    return rowOf([...compare, ...SIMULATED, '--seed=0', '--seeds=1', ...flagsOf(system, { ...settings, ...limit })]);
  };
  const secondsOf = ({ seconds }: RowResult) => seconds?.mean ?? Number.POSITIVE_INFINITY;
  const neighbors = Object.entries(start).flatMap(([field, value]) =>
    [2 * value, value / 2].filter((each) => each >= (MINIMA[field] ?? 0)).map((each) => ({ ...start, [field]: each })),
  );
  const row = await tryOut(start);
  for (const neighbor of neighbors)
    if (secondsOf(await tryOut(neighbor)) < secondsOf(row)) return search(compare, system, neighbor);
  return { settings: start, row };
}

function settingsText(settings: Settings): string {
  const assignments = Object.entries(settings).map(([field, value]) => `${field.split('.').at(-1)}=${value}`);
  return assignments.join(', ') || 'defaults';
}

function titleOf({ name }: RowResult): string {
  return SYSTEMS[name]![0];
}
