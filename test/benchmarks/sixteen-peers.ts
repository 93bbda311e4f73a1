import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Benchmark, BenchmarkOptions } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { cacheOutput, onAllCores, readCachedOutput } from './commands.ts';
import { type Cell, cellName, cellsOf, type Measurement } from './suite/cells.ts';
import { mean } from './suite/mean.ts';
import { workloads } from './suite/workloads.ts';

const WORKLOAD = workloads.find(({ name }) => name === 'resnet-16-peers')!;
/** This leaves each of 15 receivers 0.05 bits per parameter of ResNet-8 and step of 100 ms. */
const MBITS = 0.58;
const SIMULATION = fileURLToPath(new URL('./suite/simulation-process.js', import.meta.url));

/** Simulates sixteen peers of the built-in trainer on a slow link. */
export const sixteenPeers: Benchmark = {
  name: 'sixteen-peers',
  minutes: 5,
  async run(options) {
    const cells = cellsOf(WORKLOAD, WORKLOAD.seeds, [MBITS]);
    if (!options.cachedOnly && options.datasets.cifar !== undefined)
      await onAllCores(cells, (cell) => measure(cell, options));
    const resultsOf = async (run: Cell['run']) => {
      const files = cells.filter((cell) => cell.run === run).map((cell) => fileOf(cell, options));
      return (await Promise.all(files.map((file) => readCachedOutput<Measurement>(file)))).flat();
    };
    const results = await Promise.all((['alone', 'synchronous', MBITS] as const).map(resultsOf));
    if (results.flat().length < cells.length) return NOT_MEASURED;
    const [alone, synchronous, swarm] = results.map((seeds) => mean(seeds.map(({ score }) => score)));
    const copies = WORKLOAD.peers * (WORKLOAD.peers - 1);
    const bits = mean(results[2]!.map(({ cost }) => (8 * cost!.bytes) / (copies * cost!.parameters * cost!.steps)));
    const gain = (swarm! - alone!) / (synchronous! - alone!);
    return markdownTable([
      ['bits sent per receiver', 'alone', 'synchronous', 'swarm', 'gain'],
      [bits.toFixed(3), ...[alone!, synchronous!, swarm!, gain].map((share) => `${(100 * share).toFixed(1)}%`)],
    ]);
  },
};

function measure(cell: Cell, options: BenchmarkOptions): Promise<void> {
  const argument = JSON.stringify({ cell, inputs: options.datasets });
  return cacheOutput(fileOf(cell, options), [process.execPath, SIMULATION, argument]);
}

function fileOf(cell: Cell, { out }: BenchmarkOptions): string {
  return join(out, `${cellName(cell)}.jsonl`);
}
