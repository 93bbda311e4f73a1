import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { whyHostsUnavailable } from '../../runner/local/hosts.ts';
import { formatBytes, formatSeconds } from '../../src/support/format.ts';
import type { BenchmarkOptions } from '../benchmark.ts';
import { jsonLines, onAllCores, outputOf } from '../commands.ts';
import { type Cell, cellName, cellsOf, findResult, type Measurement, readResults, saveResult } from './cells.ts';
import { runLoraCell } from './lora-cell.ts';
import { regressionTable } from './regression-table.ts';
import { type Inputs, type Workload, workloads } from './workloads.ts';

/** Runs and caches the selected cells that have no result. A cell that fails sets the exit code, and the rest go on. */
export async function runCells(options: BenchmarkOptions): Promise<void> {
  const { datasets, out, python } = options;
  const inputs = { ...datasets, table: join(out, 'table.csv') };
  await writeFile(inputs.table, regressionTable());
  const results = await readResults(out);
  const pending = selectedCells(options).filter((cell) => findResult(results, cell) === undefined);
  const run = async (cell: Cell) => {
    const began = performance.now();
    try {
      const measurement = await measure(cell, inputs, python);
      await saveResult(out, { ...cell, ...measurement });
      const took = formatSeconds((performance.now() - began) / 1000);
      console.log(`${cellName(cell)}: ${formatMeasurement(workloadOf(cell), measurement)} (took ${took})`);
    } catch (error) {
      console.error(`${cellName(cell)} failed: ${(error as Error).message}`);
      process.exitCode = 1;
    }
  };
  // Real swarms are timed by the wall clock, so nothing runs beside them.
  const isRealSwarm = (cell: Cell) => workloadOf(cell).kind === 'lora' && typeof cell.run === 'number';
  const parallel = pending.filter((cell) => !isRealSwarm(cell));
  await onAllCores(parallel, run);
  for (const cell of pending.filter(isRealSwarm)) await run(cell);
}

function selectedCells({ selection, datasets }: BenchmarkOptions): Cell[] {
  const cells = workloads.flatMap((workload) => {
    if (selection.workloads?.includes(workload.name) === false) return [];
    const reason = whySkipped(workload, datasets.text);
    if (reason !== null) {
      console.log(`${workload.name} is skipped: ${reason}`);
      return [];
    }
    const seeds = workload.seeds.filter((seed) => selection.seeds?.includes(seed) ?? true);
    const links = workload.links.filter((link) => selection.links?.includes(link) ?? true);
    return links.length === 0 ? [] : cellsOf(workload, seeds, links);
  });
  return [...new Map(cells.map((cell) => [cellName(cell), cell])).values()];
}

function whySkipped({ kind, needsText }: Workload, text: string | undefined): string | null {
  if (needsText && text === undefined) return '--text is not given';
  const lack = kind === 'lora' ? whyHostsUnavailable() : null;
  return lack && `it needs root and network namespaces (${lack})`;
}

function workloadOf(cell: Cell): Workload {
  return workloads.find(({ name }) => name === cell.workload)!;
}

async function measure(cell: Cell, inputs: Inputs, python: string): Promise<Measurement> {
  const workload = workloadOf(cell);
  if (workload.kind === 'lora') return runLoraCell(workload, cell, python, inputs.text!);
  const module = fileURLToPath(new URL('simulation-process.js', import.meta.url));
  return jsonLines<Measurement>(await outputOf([process.execPath, module, JSON.stringify({ cell, inputs })]))[0]!;
}

function formatMeasurement({ metric }: Workload, { score, cost }: Measurement): string {
  const text = `${metric} ${score.toFixed(4)}`;
  if (cost === undefined) return text;
  const computing = `${((100 * cost.computeSeconds) / cost.seconds).toFixed(1)}% computing`;
  return `${text}, ${formatBytes(cost.bytes)} sent, ${formatSeconds(cost.seconds)}, ${computing}`;
}
