import { join } from 'node:path';
import type { Benchmark } from '../benchmark.ts';
import { NOT_MEASURED } from '../blocks.ts';
import { cacheOutput, onAllCores, readCachedOutput } from '../commands.ts';
import { type SpeedUp, speedUpTable, WORKLOAD_TITLES } from './speed-up-table.ts';

const SCRIPT = 'python/benchmarks/slow_link/speed_up.py';

/** Measures how many times fewer steps four peers need than one machine with all the data. */
export const speedUp: Benchmark = {
  name: 'speed-up',
  minutes: 70,
  isOptional: true,
  async run({ datasets: { text, mnist, cifar }, out, python, selection, cachedOnly }) {
    const names = Object.keys(WORKLOAD_TITLES);
    const fileOf = (workload: string) => join(out, `${workload}.jsonl`);
    if (!cachedOnly && text !== undefined && mnist !== undefined && cifar !== undefined) {
      const flags = [`--text=${text}`, `--mnist=${mnist}`, `--cifar=${cifar}`, `--cache=${join(out, 'runs.jsonl')}`];
      const chosen = names.filter((name) => selection.workloads?.includes(name) ?? true);
      await onAllCores(chosen, (name) => cacheOutput(fileOf(name), [python, SCRIPT, name, ...flags]));
    }
    const results = await Promise.all(names.map((name) => readCachedOutput<SpeedUp>(fileOf(name))));
    return results.some(({ length }) => length === 0) ? NOT_MEASURED : speedUpTable(results.flat());
  },
};
