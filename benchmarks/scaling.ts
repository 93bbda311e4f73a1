import { join } from 'node:path';
import type { Benchmark } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { cacheOutput, onAllCores, readCachedOutput } from './commands.ts';
import { WORKLOAD_TITLES } from './speed-up/results.ts';
import { slowLinkCommand } from './speed-up/speed-up.ts';

const GROUPS = ['two', 'large', 'long'];
export const TITLES = { ...WORKLOAD_TITLES, 'large-gpt': 'GPT, 8.9 M', 'large-diffusion': 'diffusion, 8.5 M' };

/** A line that python/benchmarks/slow_link/scaling.py prints. */
export interface ScalingResult {
  readonly workload: keyof typeof TITLES;
  readonly peers: number;
  readonly steps: number;
  readonly bits: number | null;
  readonly ddp: number | null;
  readonly swarm: number;
}

/** Measures the speed-up with two PyTorch peers, with larger models, and in longer runs. */
export const scaling: Benchmark = {
  name: 'scaling',
  minutes: 25,
  isOptional: true,
  async run(options) {
    const fileOf = (group: string) => join(options.out, `${group}.jsonl`);
    await onAllCores(GROUPS, async (group) => {
      const command = slowLinkCommand(['scaling.py', group], options);
      if (command !== null) await cacheOutput(fileOf(group), command);
    });
    const results = await Promise.all(GROUPS.map((group) => readCachedOutput<ScalingResult>(fileOf(group))));
    if (results.every(({ length }) => length === 0)) return NOT_MEASURED;
    return markdownTable([
      ['workload', 'peers', 'steps', 'budget in bits', 'Murmuration', 'DDP', "as a share of DDP's"],
      ...results.flat().map(rowOf),
    ]);
  },
};

function rowOf({ workload, peers, steps, bits, swarm, ddp }: ScalingResult): string[] {
  const reference = ddp === null ? ['not run', ''] : [ddp.toFixed(1), `${Math.round((100 * swarm) / ddp)}%`];
  return [TITLES[workload], `${peers}`, `${steps}`, `${bits ?? 'none'}`, swarm.toFixed(1), ...reference];
}
