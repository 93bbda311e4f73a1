import { join } from 'node:path';
import type { Benchmark, BenchmarkOptions } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { cacheOutput, execCommand, onAllCores, readCachedOutput } from './commands.ts';

const SCRIPT = 'python/benchmarks/slow_link/large.py';
/** The steps are those of each peer. */
const WORKLOADS = {
  gpt: { steps: 300, rates: [0.0005, 0.001, 0.002] },
  diffusion: { steps: 400, rates: [0.0005, 0.001, 0.002] },
  classes: { steps: 300, rates: [0.0005, 0.001, 0.002] },
};

/** The flags of one run of the script. */
interface Run {
  readonly workload: keyof typeof WORKLOADS;
  readonly system: 'swarm' | 'alone' | 'ddp';
  readonly steps: number;
  readonly rate: number;
}

interface Result extends Run {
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
    const classes = await classTable(options);
    if (classes === null || !rows.every((row) => row !== null)) return NOT_MEASURED;
    const titles = ['model', 'parameters', 'loss', 'two peers', 'one process', 'speed-up in steps', 'by the clock'];
    return `${markdownTable([titles, ...rows])}\n\n${classes}`;
  },
};

async function clockRow(workload: Run['workload'], title: string, options: BenchmarkOptions): Promise<string[] | null> {
  const { steps } = WORKLOADS[workload];
  const long = await withBestRate({ workload, system: 'alone', steps: 2 * steps }, options);
  const short = long && (await resultOf({ ...long, steps }, options));
  const swarm = long && (await resultOf({ ...long, steps, system: 'swarm' }, options));
  if (!long || !short || !swarm) return null;
  // The loss is linear in the logarithm of the steps.
  const speedUp = 2 ** ((short.loss - swarm.loss) / (short.loss - long.loss));
  const seconds = speedUp * Math.min(short.seconds, long.seconds / 2);
  const times = [swarm.seconds, seconds].map((each) => `${each.toFixed(0)} s`);
  const ratios = [speedUp, seconds / swarm.seconds].map((each) => each.toFixed(2));
  return [title, `${(swarm.parameters / 1e6).toFixed(1)} M`, swarm.loss.toFixed(3), ...times, ...ratios];
}

async function classTable(options: BenchmarkOptions): Promise<string | null> {
  const ddp = await withBestRate({ workload: 'classes', system: 'ddp', steps: WORKLOADS.classes.steps }, options);
  const swarm = ddp && (await resultOf({ ...ddp, system: 'swarm' }, options));
  if (!ddp || !swarm) return null;
  return markdownTable([
    [`classes split by peer, ${(swarm.parameters / 1e6).toFixed(1)} M parameters`, 'DDP', 'two peers'],
    ['accuracy', ...[ddp, swarm].map(({ accuracy }) => `${(100 * accuracy!).toFixed(1)}%`)],
  ]);
}

async function withBestRate(run: Omit<Run, 'rate'>, options: BenchmarkOptions): Promise<Result | undefined> {
  const results: Result[] = [];
  await onAllCores(WORKLOADS[run.workload].rates, async (rate) => {
    const result = await resultOf({ ...run, rate }, options);
    if (result !== undefined) results.push(result);
  });
  return results.sort((a, b) => a.loss - b.loss)[0];
}

/** Returns the result of the slowest process, or undefined if the run is not cached and cannot be made. */
async function resultOf(
  run: Run,
  { datasets, out, python, cachedOnly }: BenchmarkOptions,
): Promise<Result | undefined> {
  const { workload, system, steps, rate } = run;
  const file = join(out, `${workload}-${system}-${steps}-${rate}.jsonl`);
  const data = workload === 'gpt' ? datasets.text : datasets.mnist;
  if (!cachedOnly && data !== undefined) {
    const script = [python, SCRIPT, workload, data, system, `--steps=${steps}`, `--rate=${rate}`];
    await cacheOutput(file, system === 'swarm' ? [...execCommand(2, out), ...script] : script);
  }
  const [slowest] = (await readCachedOutput<Result>(file)).sort((a, b) => b.seconds - a.seconds);
  return slowest && { ...slowest, workload, system, steps, rate };
}
