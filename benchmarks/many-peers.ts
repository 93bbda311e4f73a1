import { join } from 'node:path';
import type { Benchmark } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { cacheOutput, readCachedOutput } from './commands.ts';
import { type ScalingResult, TITLES } from './scaling.ts';
import { slowLinkCommand } from './speed-up/speed-up.ts';

/** Measures the speed-up against the number of peers whose uplinks stay the same. */
export const manyPeers: Benchmark = {
  name: 'many-peers',
  minutes: 70,
  isOptional: true,
  async run(options) {
    const file = join(options.out, 'many.jsonl');
    const command = slowLinkCommand(['scaling.py', 'many'], options);
    if (command !== null) await cacheOutput(file, command);
    const results = await readCachedOutput<ScalingResult>(file);
    if (results.length === 0) return NOT_MEASURED;
    return tableOf(results);
  },
};

function tableOf(results: readonly ScalingResult[]): string {
  const isSameRun = (a: ScalingResult, b: ScalingResult) => a.workload === b.workload && a.steps === b.steps;
  const rows = results
    .filter((result, index) => results.findIndex((other) => isSameRun(result, other)) === index)
    .map((first) => results.filter((other) => isSameRun(first, other)));
  return markdownTable([
    ['workload', 'steps', ...rows[0]!.map(({ peers, bits }) => `${peers} peers, ${bits} bits`)],
    ...rows.map((row) => [TITLES[row[0]!.workload], `${row[0]!.steps}`, ...row.map(({ swarm }) => swarm.toFixed(1))]),
  ]);
}
