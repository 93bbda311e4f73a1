import { join } from 'node:path';
import type { Benchmark, BenchmarkOptions } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { cacheOutput, execCommand, readCachedOutput } from './commands.ts';
import { oneMachineTo } from './one-machine.ts';

const SCRIPT = 'python/benchmarks/slow_link/large.py';
/** The steps of each peer, and a learning rate that suits one process. */
const WORKLOADS = {
  gpt: { steps: 300, rate: 0.0005 },
  diffusion: { steps: 400, rate: 0.0005 },
  classes: { steps: 300, rate: 0.001 },
  recommender: { steps: 400, rate: 0.03 },
};

/** The flags of one run of the script. */
interface Run {
  readonly workload: keyof typeof WORKLOADS;
  readonly system: 'swarm' | 'alone' | 'ddp';
  readonly steps: number;
}

interface Result {
  readonly seconds: number;
  readonly parameters: number;
  readonly loss: number;
  readonly accuracy?: number;
}

/** Measures two real peers with one core each, on models above 2^23 parameters. */
export const largeModels: Benchmark = {
  name: 'large-models',
  minutes: 15,
  async run(options) {
    const rows = [await clockRow('gpt', 'GPT', options), await clockRow('diffusion', 'diffusion', options)];
    const scores = [
      await scoreRow('recommender', 'long-tailed table, explained variance', options),
      await scoreRow('classes', 'classes split by peer, accuracy', options),
    ];
    if (!rows.every((row) => row !== null) || !scores.every((row) => row !== null)) return NOT_MEASURED;
    const titles = ['model', 'parameters', 'loss', 'two peers', 'one process', 'speed-up in steps', 'by the clock'];
    return `${markdownTable([titles, ...rows])}\n\n${markdownTable([['equal steps', 'parameters', 'one process', 'DDP', 'two peers'], ...scores])}`;
  },
};

async function clockRow(workload: Run['workload'], title: string, options: BenchmarkOptions): Promise<string[] | null> {
  const { steps } = WORKLOADS[workload];
  const run = (flags: Partial<Run>) => resultOf({ workload, system: 'alone', steps, ...flags }, options);
  // Two cores are busy during these runs, as they are during the swarm's.
  const running = run({ steps: 2 * steps });
  const short = await run({});
  const [long, swarm] = [await running, await run({ system: 'swarm' })];
  if (!long || !short || !swarm) return null;
  const { length, seconds } = oneMachineTo(swarm.loss, short, long);
  const times = [swarm.seconds, seconds].map((each) => `${each.toFixed(0)} s`);
  const ratios = [length, seconds / swarm.seconds].map((each) => each.toFixed(2));
  return [title, sizeOf(swarm), swarm.loss.toFixed(3), ...times, ...ratios];
}

async function scoreRow(workload: Run['workload'], title: string, options: BenchmarkOptions): Promise<string[] | null> {
  const run = (system: Run['system']) => resultOf({ workload, system, steps: WORKLOADS[workload].steps }, options);
  const results = [...(await Promise.all([run('alone'), run('ddp')])), await run('swarm')];
  if (!results.every((result) => result !== undefined)) return null;
  // The ratings have a variance of 1.
  const scores = results.map(({ loss, accuracy = 1 - loss }) => `${(100 * accuracy).toFixed(1)}%`);
  return [title, sizeOf(results[0]!), ...scores];
}

function sizeOf({ parameters }: Result): string {
  return `${(parameters / 1e6).toFixed(1)} M`;
}

/** Returns the result of the slowest process, or undefined if the run is not cached and cannot be made. */
async function resultOf(
  run: Run,
  { datasets, out, python, cachedOnly }: BenchmarkOptions,
): Promise<Result | undefined> {
  const { workload, system, steps } = run;
  const { rate } = WORKLOADS[workload];
  const file = join(out, `${workload}-${system}-${steps}-${rate}.jsonl`);
  const data = workload === 'gpt' ? datasets.text : datasets.mnist;
  if (!cachedOnly && data !== undefined) {
    const script = [python, SCRIPT, workload, data, system, `--steps=${steps}`, `--rate=${rate}`];
    await cacheOutput(file, system === 'alone' || system === 'ddp' ? script : [...execCommand(2, out), ...script]);
  }
  return (await readCachedOutput<Result>(file)).sort((a, b) => b.seconds - a.seconds)[0];
}
