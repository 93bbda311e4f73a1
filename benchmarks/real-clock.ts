import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Benchmark } from './benchmark.ts';
import { NOT_MEASURED } from './blocks.ts';
import { readCachedOutput } from './commands.ts';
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

const SCENARIO = {
  name: 'resnet',
  peers: 2,
  model: 'resnet-8',
  data: { kind: 'cifar10', test: 500 },
  // These settings are tuned for one machine, on seed 0.
  training: { batchSize: 16, learningRate: 0.4, momentum: 0 },
  evaluation: { everySamples: 1e6 },
  target: { metric: 'loss', value: 1.1 },
  limits: { samples: 150_000 },
};
/** The run lengths in thousands of samples. Each is about a tenth above the one before. */
const LENGTHS = [33, 36, 40, 44, 48, 53, 58, 64, 70, 77, 85, 94, 103, 113, 125, 137, 150];

/** Each system tries the lengths in turn, beginning with its `shortest`. Its `settings` are tuned on seed 0. */
const SYSTEMS: readonly { readonly system: System; readonly settings: Settings; readonly shortest: number }[] = [
  { system: 'adaptive', settings: {}, shortest: 36 },
  // Without a given rate, the comparison would tune it again.
  { system: 'one-machine', settings: { [RATE]: 0.4 }, shortest: 33 },
  { system: 'ako', settings: { [RATE]: 0.4 }, shortest: 40 },
  { system: 'all-reduce', settings: { [RATE]: 0.4, [BATCH]: 256, [MOMENTUM]: 0.9 }, shortest: 94 },
];

/** Trains with real processes in network namespaces. Each peer has one core, and so has the single machine. */
export const realClock: Benchmark = {
  name: 'real-clock',
  minutes: 30,
  isOptional: true,
  async run({ out, datasets, cachedOnly }) {
    const fileOf = (system: System) => join(out, `${system}.json`);
    const scenario = join(out, 'resnet.ts');
    const data = { ...SCENARIO.data, path: datasets.cifar ?? null };
    await writeFile(scenario, `export default ${JSON.stringify({ ...SCENARIO, data })};\n`);
    for (const { system, settings, shortest } of SYSTEMS) {
      if (cachedOnly || existsSync(fileOf(system))) continue;
      const lengths = LENGTHS.filter((length) => length >= shortest).map((length) => 1000 * length);
      const cores = ['taskset', '--cpu-list', system === 'one-machine' ? '0' : '0,1'];
      const compare = [...cores, ...compareCommand(scenario, out), '--mode=hosts', '--seeds=3', `--lengths=${lengths}`];
      await writeFile(fileOf(system), JSON.stringify(await measure(compare, system, settings)));
    }
    const results = (await Promise.all(SYSTEMS.map(({ system }) => readCachedOutput<Result>(fileOf(system))))).flat();
    if (results.length < SYSTEMS.length) return NOT_MEASURED;
    const label = `real seconds to a loss of ${SCENARIO.target.value} on CIFAR-10, two peers (lines are 95% confidence intervals)`;
    await writeFile('docs/real-clock.svg', timeToTargetPlot(results, label));
    return timeTable(results);
  },
};
