import { join } from 'node:path';
import type { Benchmark, BenchmarkOptions } from '../benchmark.ts';
import { NOT_MEASURED } from '../blocks.ts';
import { cacheOutput, onAllCores, readCachedOutput } from '../commands.ts';
import { type SpeedUp, seriesOf, WORKLOAD_TITLES } from './results.ts';
import { speedUpTable } from './speed-up-table.ts';

/** Measures how many times fewer steps four peers need than one machine with all the data. */
export const speedUp: Benchmark = {
  name: 'speed-up',
  minutes: 40,
  isOptional: true,
  async run(options) {
    const results = await measureWorkloads<SpeedUp>('speed_up.py', options);
    return results === null ? NOT_MEASURED : speedUpTable(seriesOf(results));
  },
};

/** Runs a script of that benchmark for each workload, and returns its lines. Null if a workload has none yet. */
export async function measureWorkloads<Line>(script: string, options: BenchmarkOptions): Promise<Line[] | null> {
  const names = Object.keys(WORKLOAD_TITLES);
  const fileOf = (name: string) => join(options.out, `${name}.jsonl`);
  const chosen = names.flatMap((name) => {
    const command = slowLinkCommand([script, name], options);
    return command !== null && (options.workloads?.includes(name) ?? true) ? { name, command } : [];
  });
  await onAllCores(chosen, ({ name, command }) => cacheOutput(fileOf(name), command));
  const results = await Promise.all(names.map((name) => readCachedOutput<Line>(fileOf(name))));
  return results.some(({ length }) => length === 0) ? null : results.flat();
}

/** Returns the command that runs a script of that benchmark, or null if nothing may run or a data set is missing. */
export function slowLinkCommand([script, ...args]: readonly string[], options: BenchmarkOptions): string[] | null {
  const { datasets, out, python, cachedOnly } = options;
  if (cachedOnly || Object.values(datasets).includes(undefined)) return null;
  const paths = Object.entries({ ...datasets, cache: join(out, 'runs.jsonl') });
  return [
    python,
    `python/benchmarks/slow_link/${script}`,
    ...args,
    ...paths.map(([name, path]) => `--${name}=${path}`),
  ];
}
