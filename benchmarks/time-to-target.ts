import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Benchmark, BenchmarkOptions } from './benchmark.ts';
import { NOT_MEASURED } from './blocks.ts';
import { onAllCores, readCachedOutput } from './commands.ts';
import {
  BATCH,
  compareCommand,
  MOMENTUM,
  measure,
  RATE,
  type Result,
  type Settings,
  type System,
  timeTable,
} from './comparison.ts';
import { timeToTargetPlot } from './time-to-target-plot.ts';

/** The page whose first script is the scenario. */
const SCENARIO_PAGE = 'docs/guides/scenarios.md';
/** The settings of that scenario. */
const SCENARIO = { batchSize: 32, samples: 180_000 };
/** A smaller batch would not make the step of a GPU any faster. */
const MINIMA: Settings = { [BATCH]: SCENARIO.batchSize };

/** The settings at which each system's search begins. */
const SYSTEMS: Readonly<Record<System, Settings>> = {
  // With momentum, Ako's stale gradients allow only a learning rate that takes five times as long.
  ako: { [RATE]: 1.6, [BATCH]: 32, [MOMENTUM]: 0 },
  dgc: { [RATE]: 0.1, [BATCH]: 32 },
  'all-reduce': { [RATE]: 0.4, [BATCH]: 128 },
  'parameter-server': { [RATE]: 0.4, [BATCH]: 128 },
  sparseloco: { [RATE]: 0.05 },
  'one-machine': { [RATE]: 0.025 },
  adaptive: {},
};

/** Simulates the manual's MNIST scenario, with the default exchange and tuned baselines. */
export const timeToTarget: Benchmark = {
  name: 'time-to-target',
  minutes: 30,
  isOptional: true,
  async run(options) {
    const fileOf = (system: System) => join(options.out, `${system}.json`);
    const systems = Object.keys(SYSTEMS) as System[];
    const missing = systems.filter((system) => !options.cachedOnly && !existsSync(fileOf(system)));
    await writeFile(scenarioIn(options), /```ts\n(.*?)```/s.exec(await readFile(SCENARIO_PAGE, 'utf8'))![1]!);
    await onAllCores(missing, async (system) => {
      const compare = simulatedCommand(system, options);
      const settings = await tune(compare, system, SYSTEMS[system]);
      await writeFile(fileOf(system), JSON.stringify(await measure([...compare, '--seeds=3'], system, settings)));
    });
    const results = (await Promise.all(systems.map((system) => readCachedOutput<Result>(fileOf(system))))).flat();
    if (results.length < systems.length) return NOT_MEASURED;
    const label = 'simulated seconds to 97% accuracy on MNIST, four peers (lines are 95% confidence intervals)';
    await writeFile('docs/time-to-target.svg', timeToTargetPlot(results, label));
    return timeTable(results);
  },
};

function scenarioIn({ out }: BenchmarkOptions): string {
  return join(out, 'mnist.ts');
}

function simulatedCommand(system: System, options: BenchmarkOptions): string[] {
  const { out, datasets } = options;
  const data = datasets.mnist ? [`--set=data.path=${datasets.mnist}`] : [];
  const simulation = ['--steps=50ms', '--set=simulation.links.latencyMs=10', '--jobs=1'];
  return [...compareCommand(scenarioIn(options), join(out, system)), ...data, ...simulation];
}

/** Halves or doubles one setting at a time, until none of that is faster. Its seed is not among the compared ones. */
async function tune(compare: readonly string[], system: System, start: Settings): Promise<Settings> {
  const secondsWith = async (settings: Settings) => {
    const scale = Math.sqrt((settings[BATCH] ?? SCENARIO.batchSize) / SCENARIO.batchSize);
    // A larger batch needs more samples.
    const limit = scale > 1 ? { 'limits.samples': Math.round(scale * SCENARIO.samples) } : {};
    const { seconds } = await measure([...compare, '--seed=0', '--seeds=1'], system, { ...settings, ...limit });
    return seconds?.mean ?? Number.POSITIVE_INFINITY;
  };
  const neighbors = Object.entries(start).flatMap(([field, value]) =>
    [2 * value, value / 2]
      .filter((each) => each !== value && each >= (MINIMA[field] ?? 0))
      .map((each) => ({ ...start, [field]: each })),
  );
  if (neighbors.length === 0) return start;
  const seconds = await secondsWith(start);
  for (const neighbor of neighbors) if ((await secondsWith(neighbor)) < seconds) return tune(compare, system, neighbor);
  return start;
}
