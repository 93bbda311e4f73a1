import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { Hosts } from '../runner/local/hosts.ts';
import { type Benchmark, type BenchmarkOptions, MANUAL_PAGE } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { execCommand, jsonLines, outputOf, readCachedOutput } from './commands.ts';
import { delayOutgoing } from './delay-line.ts';

const SCRIPT = 'python/benchmarks/distributed_programs.py';
const TITLES = {
  ddp: 'DDP',
  powersgd: "DDP with PowerSGD's hook",
  demo: 'DeMo from `pytorch-optimizer`',
  ring: 'gossip on a ring',
  sharded: '`reduce_scatter` and `all_gather`',
};
const ADDRESSES = [1, 2, 3, 4].map((host) => `10.0.0.${host}`);
const MBITS = 2;
const LATENCY_MS = 12;
const STEP_SECONDS = 0.2;
const STEPS = '--steps=20';

interface Line {
  readonly program: keyof typeof TITLES;
  readonly loss: number;
  readonly seconds: number;
}

/** Compares the simulated times of five `torch.distributed` programs with those on links that `tc` shapes. */
export const shapedLinks: Benchmark = {
  name: 'shaped-links',
  page: MANUAL_PAGE,
  minutes: 5,
  isOptional: true,
  async run(options) {
    const file = join(options.out, 'real.jsonl');
    if (!options.cachedOnly && !existsSync(file)) await writeFile(file, await runOnHosts(options.python));
    const rows: string[][] = [];
    for (const real of await readCachedOutput<Line>(file)) {
      const simulated = await simulate(real.program, options);
      if (simulated === null) return NOT_MEASURED;
      const losses = simulated.loss === real.loss ? 'equal' : `${simulated.loss} and ${real.loss}`;
      const times = [simulated, real].map(({ seconds }) => `${seconds.toFixed(1)} s`);
      rows.push([TITLES[real.program], losses, ...times, (simulated.seconds / real.seconds).toFixed(2)]);
    }
    return rows.length === 0
      ? NOT_MEASURED
      : markdownTable([['program', 'losses', 'simulated', 'real', 'ratio'], ...rows]);
  },
};

async function runOnHosts(python: string): Promise<string> {
  const hosts = await Hosts.start(Object.fromEntries(ADDRESSES.map((address, rank) => [`rank${rank}`, [address]])));
  try {
    hosts.limit(MBITS);
    for (const [rank, host] of hosts.names.entries())
      await delayOutgoing(hosts, host, ADDRESSES[rank]!, python, LATENCY_MS);
    const command = [python, SCRIPT, ...Object.keys(TITLES), STEPS, `--pace=${STEP_SECONDS}`];
    const group = { WORLD_SIZE: `${ADDRESSES.length}`, MASTER_ADDR: ADDRESSES[0], MASTER_PORT: '29500' };
    const variables = { ...group, GLOO_SOCKET_IFNAME: 'eth0', OMP_NUM_THREADS: '1' };
    const outputs = hosts.names.map((host, rank) =>
      outputOf([...hosts.on(host), ...command], { ...variables, RANK: `${rank}` }),
    );
    return (await Promise.all(outputs))[0]!;
  } finally {
    await hosts.close();
  }
}

async function simulate(program: Line['program'], { out, python, cachedOnly }: BenchmarkOptions): Promise<Line | null> {
  const file = join(out, `${program}.jsonl`);
  if (!cachedOnly && !existsSync(file)) {
    const link = [
      `--uplink=${MBITS}mbit`,
      `--set=simulation.links.downlinkMbits=${MBITS}`,
      `--latency=${LATENCY_MS}ms`,
    ];
    const exec = execCommand(ADDRESSES.length, out, '--strategy=distributed', `--step=${STEP_SECONDS}s`, ...link);
    const output = await outputOf([...exec, python, SCRIPT, program, STEPS], { OMP_NUM_THREADS: '1' });
    const summary = JSON.parse(
      await readFile(join(dirname(/^report +(.*)$/m.exec(output)![1]!), 'summary.json'), 'utf8'),
    );
    await writeFile(file, JSON.stringify({ ...jsonLines<Line>(output)[0], seconds: summary.trainingSeconds }));
  }
  return (await readCachedOutput<Line>(file))[0] ?? null;
}
