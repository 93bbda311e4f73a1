import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { saveFiles } from '../../src/system/save-files.ts';
import type { ProgressOutput } from '../local/progress-output.ts';
import type { ComparedWorkload, Comparison, Run } from './comparison.ts';
import { curvesCsv, runsCsv, trialsCsv } from './csv.ts';
import { type Findings, findingsOf } from './findings.ts';
import { planText, runGrid } from './grid.ts';
import { Progress } from './progress.ts';
import { cacheKeyOf, KEY_CHARACTERS } from './run-cache.ts';
import type { Section } from './sweep.ts';
import { Interrupted } from './tasks.ts';

const FIGURES_FOLDER = 'figures';

export interface ComparisonOutcome<Json> {
  readonly sections: readonly Section[];
  /** One for each setting. */
  readonly results: (Json & Findings)[];
  /** The content of `compare.json`, which is a list only if there are several settings. */
  readonly json: object;
  readonly pageFile: string;
  /** The folder with copies of the results, which later comparisons do not replace. */
  readonly keptFolder: string;
}

export interface ComparisonComponents {
  readonly progress: ProgressOutput;
  readonly interrupt: AbortSignal;
  /** Called with the new results of a swarm against one machine, if baselines follow. Their files are already written. */
  readonly onFirstResult?: (sections: readonly Section[], pageFile: string) => void;
}

/**
 * Runs a comparison, and writes `compare.json`, `compare.html`, the CSV files and the figures. Returns null if it is interrupted.
 *
 * @param args The arguments with which `murmur` runs it.
 */
export async function runComparison<R extends Run, Json extends object>(
  { progress, interrupt, onFirstResult }: ComparisonComponents,
  workload: ComparedWorkload<R, Json>,
  args: readonly string[],
): Promise<ComparisonOutcome<Json> | null> {
  if (interrupt.aborted) return null;
  const plan = planText(workload.plan);
  if (plan !== null) progress.write(`${plan}\n`);
  const comparisons = await runGrid(workload, new Progress(progress, workload.jobs), async (first) => {
    const { sections, pageFile } = await writeResults(first, workload.folder, args);
    onFirstResult?.(workload.jobs === undefined ? sections.slice(-1) : sections, pageFile);
  }).catch((error) => (interrupt.aborted || error instanceof Interrupted ? null : Promise.reject(error)));
  return comparisons === null || interrupt.aborted ? null : writeResults(comparisons, workload.folder, args);
}

async function writeResults<Json extends object>(
  comparisons: readonly Comparison<Json>[],
  folder: string,
  args: readonly string[],
): Promise<ComparisonOutcome<Json>> {
  const sections = comparisons.map((comparison) => ({ comparison, findings: findingsOf(comparison, args) }));
  const results = sections.map(({ comparison, findings }) => ({ ...comparison.json, ...findings }));
  const json = results.length === 1 ? results[0]! : results;
  // Imported lazily, because the charting library is slow to load.
  const { comparisonPage, figureFiles } = await import('./page.ts');
  const figures = figureFiles(sections);
  const files = {
    ...Object.fromEntries([...figures].map(([name, svg]) => [join(FIGURES_FOLDER, name), svg])),
    'compare.json': `${JSON.stringify(json, null, 2)}\n`,
    'compare.html': comparisonPage(sections),
    'runs.csv': runsCsv(comparisons),
    'curves.csv': curvesCsv(comparisons),
    'trials.csv': trialsCsv(comparisons),
  };
  // The name depends on the results, so that processes that share a comparison keep one copy.
  const keptFolder = join(folder, 'results', cacheKeyOf(json).slice(0, KEY_CHARACTERS));
  for (const place of [keptFolder, folder]) {
    const placed = Object.entries(files).map(([name, text]) => [join(place, name), Buffer.from(text)] as const);
    await saveFiles(placed, { field: '--out', isOwn: true });
  }
  // The figures of an earlier comparison would pass for those of this one.
  const stale = (await readdir(join(folder, FIGURES_FOLDER))).filter(
    (name) => name.endsWith('.svg') && !figures.has(name),
  );
  for (const name of stale) await rm(join(folder, FIGURES_FOLDER, name), { force: true });
  return { sections, results, json, pageFile: join(folder, 'compare.html'), keptFolder };
}
