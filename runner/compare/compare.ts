import { join } from 'node:path';
import { nodeDisk } from '../../src/system/disk.ts';
import type { ProgressOutput } from '../local/progress-output.ts';
import type { ComparedWorkload, Comparison, Run } from './comparison.ts';
import { type Findings, findingsOf } from './findings.ts';
import { Interrupted, planText, runGrid } from './grid.ts';
import type { Section } from './page.ts';
import { Progress } from './progress.ts';

export interface ComparisonOutcome<Json> {
  readonly sections: readonly Section[];
  /** One for each setting. */
  readonly results: (Json & Findings)[];
  /** The content of `compare.json`, which is a list only if there are several settings. */
  readonly json: object;
  readonly pageFile: string;
}

export interface ComparisonComponents {
  readonly progress: ProgressOutput;
  readonly interrupt: AbortSignal;
  /** Called with the result of a swarm against one machine, if baselines follow. Its files are already written. */
  readonly onFirstResult?: (section: Section, pageFile: string) => void;
}

/**
 * Runs a comparison, and writes `compare.json` and `compare.html`. Returns null if it is interrupted.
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
  const comparisons = await runGrid(workload, new Progress(progress), async (first) => {
    const { sections, pageFile } = await writeResults(first, workload.folder, args);
    onFirstResult?.(sections.at(-1)!, pageFile);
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
  await nodeDisk.replace(join(folder, 'compare.json'), Buffer.from(`${JSON.stringify(json, null, 2)}\n`));
  // Imported lazily, because the charting library is slow to load.
  const { comparisonPage } = await import('./page.ts');
  const pageFile = join(folder, 'compare.html');
  await nodeDisk.replace(pageFile, Buffer.from(comparisonPage(sections)));
  return { sections, results, json, pageFile };
}
