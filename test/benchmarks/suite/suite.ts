import { writeFile } from 'node:fs/promises';
import type { Benchmark } from '../benchmark.ts';
import { fillBlock, NOT_MEASURED } from '../blocks.ts';
import { cellName, cellsOf, findResult, readResults } from './cells.ts';
import { gainByBytes } from './gain-by-bytes.ts';
import { formatMissCount, outcomeTable } from './outcome-table.ts';
import { type Outcome, outcomesOf } from './outcomes.ts';
import { runCells } from './run-cells.ts';
import { workloads } from './workloads.ts';

const PLOT = 'gain-by-bytes.svg';
const PLOT_DESCRIPTION = 'Gain against bytes sent, for each workload and link speed';

/** Measures the gain of the default exchange. It also writes the plot and the README's headline. */
export const suite: Benchmark = {
  name: 'suite',
  minutes: 40,
  async run(options) {
    if (!options.cachedOnly) await runCells(options);
    const results = await readResults(options.out);
    const outcomes = workloads.flatMap((workload) => outcomesOf(workload, results));
    if (outcomes.length === 0) return NOT_MEASURED;
    const cells = workloads.flatMap((workload) => cellsOf(workload, workload.seeds, workload.links));
    const missing = [...new Set(cells.filter((cell) => findResult(results, cell) === undefined).map(cellName))];
    await writeFile(`docs/${PLOT}`, gainByBytes(outcomes));
    await fillBlock('README.md', 'suite', headline(outcomes, missing.length));
    const note = missing.length === 0 ? '' : `\n\nThese runs are missing: ${missing.join(', ')}.`;
    return `![${PLOT_DESCRIPTION}](${PLOT})\n\n${outcomeTable(outcomes)}${note}`;
  },
};

function headline(outcomes: readonly Outcome[], missing: number): string {
  const omitted = outcomes.filter(({ gain }) => gain === null).map(({ workload }) => workload.title);
  const sentences = [
    'Four peers with no exchange settings, unless labeled otherwise. At equal samples, a gain of 0% is one peer alone,',
    'and 100% is synchronous training, as with PyTorch DDP.',
    formatMissCount(outcomes).replace('a threshold', '[a threshold](docs/benchmarks.md#gain)'),
    ...(omitted.length > 0 ? [`Not drawn where the two are within noise: ${[...new Set(omitted)].join('; ')}.`] : []),
    ...(missing > 0 ? [`The plot lacks ${missing} of the runs.`] : []),
  ];
  return `![${PLOT_DESCRIPTION}](docs/${PLOT})\n\n*${sentences.join('\n')}*`;
}
