import { type Benchmark, DETAILS_PAGE } from '../benchmark.ts';
import { NOT_MEASURED } from '../blocks.ts';
import { cellName, cellsOf, findResult, readResults } from './cells.ts';
import { outcomeTable } from './outcome-table.ts';
import { outcomesOf } from './outcomes.ts';
import { runCells } from './run-cells.ts';
import { workloads } from './workloads.ts';

/** Measures the gain of the default exchange on fast links, mostly with the built-in trainer. */
export const suite: Benchmark = {
  name: 'suite',
  page: DETAILS_PAGE,
  minutes: 40,
  isOptional: true,
  async run(options) {
    if (!options.cachedOnly) await runCells(options);
    const results = await readResults(options.out);
    const outcomes = workloads.flatMap((workload) => outcomesOf(workload, results));
    if (outcomes.length === 0) return NOT_MEASURED;
    const cells = workloads.flatMap((workload) => cellsOf(workload, workload.seeds, workload.links));
    const missing = [...new Set(cells.filter((cell) => findResult(results, cell) === undefined).map(cellName))];
    const note = missing.length === 0 ? '' : `\n\nThese runs are missing: ${missing.join(', ')}.`;
    return `${outcomeTable(outcomes)}${note}`;
  },
};
