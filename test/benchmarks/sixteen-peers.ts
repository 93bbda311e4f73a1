import { join } from 'node:path';
import type { Benchmark } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { cacheOutput, readCachedOutput } from './commands.ts';
import { speedUpCommand } from './speed-up/speed-up.ts';

/** The line that python/benchmarks/slow_link/speed_up.py prints with `--many-peers`. */
interface Result {
  readonly peers: number;
  readonly bits: number;
  readonly ddp: number;
  readonly swarm: number;
}

/** Measures the speed-up of sixteen PyTorch peers on a slow link. */
export const sixteenPeers: Benchmark = {
  name: 'sixteen-peers',
  minutes: 7,
  async run(options) {
    const file = join(options.out, 'gpt.jsonl');
    const command = speedUpCommand('gpt', options);
    if (command !== null) await cacheOutput(file, [...command, '--many-peers']);
    const [result] = await readCachedOutput<Result>(file);
    if (result === undefined) return NOT_MEASURED;
    const { peers, bits, ddp, swarm } = result;
    return markdownTable([
      ['bits sent per receiver', 'DDP', 'Murmuration', "as a share of DDP's"],
      [(bits / (peers - 1)).toFixed(3), ddp.toFixed(1), swarm.toFixed(1), `${Math.round((100 * swarm) / ddp)}%`],
    ]);
  },
};
