import { join } from 'node:path';
import type { Benchmark } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { cacheOutput, readCachedOutput } from './commands.ts';
import { type ScalingResult, TITLES } from './scaling.ts';
import { slowLinkCommand } from './speed-up/speed-up.ts';

/** A line that python/benchmarks/slow_link/superlinear.py prints. */
interface Check extends Pick<ScalingResult, 'workload' | 'peers' | 'steps' | 'bits'> {
  readonly loss: number;
  readonly tuned_loss: number;
  readonly retuned_loss: number;
  readonly retuned_batch_factor: number;
}

/** Checks the speed-ups above the number of peers against one machine whose batch size is tuned too. */
export const superlinear: Benchmark = {
  name: 'superlinear',
  minutes: 10,
  isOptional: true,
  async run(options) {
    const file = join(options.out, 'checks.jsonl');
    const command = slowLinkCommand(['superlinear.py'], options);
    if (command !== null) await cacheOutput(file, command);
    const checks = await readCachedOutput<Check>(file);
    if (checks.length === 0) return NOT_MEASURED;
    return markdownTable([
      ['workload', 'peers', 'steps', 'bits', 'Murmuration', 'one machine', 'tuned further', 'its batch size'],
      ...checks.map(({ workload, peers, steps, bits, loss, tuned_loss, retuned_loss, retuned_batch_factor }) => [
        TITLES[workload],
        ...[peers, steps, bits].map(String),
        ...[loss, tuned_loss, retuned_loss].map((each) => each.toFixed(3)),
        `${retuned_batch_factor} times a peer's`,
      ]),
    ]);
  },
};
