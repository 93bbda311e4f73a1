import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Benchmark } from '../benchmark.ts';
import { NOT_MEASURED } from '../blocks.ts';
import { cacheOutput, onAllCores, readCachedOutput } from '../commands.ts';
import { comparisonsOf, type RealComparison, type SpeedUp, WORKLOAD_TITLES } from './results.ts';
import { speedUpPlot } from './speed-up-plot.ts';
import { realPeersTable, rivalTable, speedUpTable } from './speed-up-table.ts';

const SCRIPT = 'python/benchmarks/slow_link/speed_up.py';

/** Measures how many times fewer steps four peers need than one machine with all the data. It also draws the README's plot. */
export const speedUp: Benchmark = {
  name: 'speed-up',
  minutes: 50,
  isOptional: true,
  async run({ datasets: { text, mnist, cifar }, out, python, selection, cachedOnly }) {
    const names = Object.keys(WORKLOAD_TITLES);
    const fileOf = (name: string) => join(out, `${name}.jsonl`);
    if (!cachedOnly && text !== undefined && mnist !== undefined && cifar !== undefined) {
      const flags = [`--text=${text}`, `--mnist=${mnist}`, `--cifar=${cifar}`, `--cache=${join(out, 'runs.jsonl')}`];
      const chosen = names.filter((name) => selection.workloads?.includes(name) ?? true);
      await onAllCores(chosen, (name) => cacheOutput(fileOf(name), [python, SCRIPT, name, ...flags]));
      // Real peers are paced by the wall clock, so nothing runs beside them.
      for (const name of chosen) await cacheOutput(fileOf(`${name}-real`), [python, SCRIPT, name, ...flags, '--real']);
    }
    const results = await Promise.all(names.map((name) => readCachedOutput<SpeedUp>(fileOf(name))));
    const real = await Promise.all(names.map((name) => readCachedOutput<RealComparison>(fileOf(`${name}-real`))));
    if ([...results, ...real].some(({ length }) => length === 0)) return NOT_MEASURED;
    const comparisons = comparisonsOf(results.flat());
    await writeFile('docs/speed-up.svg', speedUpPlot(comparisons));
    return [speedUpTable(comparisons.all), realPeersTable(real.flat()), rivalTable(comparisons.withRivals)].join(
      '\n\n',
    );
  },
};
