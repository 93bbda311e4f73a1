import { RunFolder, safeFolderName } from '../local/run-folder.ts';
import { type LoggedRun, readRun } from './logs/read-run.ts';
import type { FinishedRun } from './report/finished-run.ts';
import { tensorBoardFile } from './report/tensorboard.ts';
import type { RunSummary } from './summary/summary.ts';
import type { Workload } from './workload.ts';

/** A run whose summary and report have been written. */
export interface ReportedRun<Summary extends RunSummary = RunSummary> extends FinishedRun<Summary> {
  readonly reportFile: string;
}

/**
 * Builds a run's results folder from its peers' logs, or from an `events.jsonl`. Throws CONFIG_INVALID.
 *
 * @param out The run's folder, or the path in which to create one.
 */
export async function reportLogs<Summary extends RunSummary>(
  workload: Workload<Summary>,
  files: readonly string[],
  out: string | RunFolder,
): Promise<ReportedRun<Summary>> {
  const logged = await readRun(workload, files);
  const { metrics, events, remarks } = logged;
  // An existing folder gets its results even if the target was misspelled.
  if (!(out instanceof RunFolder)) workload.requireTarget(metrics);
  const summary = workload.summarize(metrics, events);
  const folder =
    out instanceof RunFolder
      ? out
      : await RunFolder.create(out, safeFolderName(summary.scenario, metrics.startedAtMs!));
  await writeEvents(folder, logged, summary);
  for (const [name, value] of Object.entries(workload.settingsFiles)) await folder.writeJson(name, value);
  const run = { workload, metrics, summary, remarks };
  await writeSummary(folder, run);
  const reportFile = await writeReport(folder, run);
  if (folder.missing !== null) throw folder.missing;
  return { ...run, reportFile };
}

/** Writes `summary.json` and the TensorBoard curves. The folder records a failure. */
export async function writeSummary(folder: RunFolder, run: FinishedRun): Promise<void> {
  await folder.tryWrite('summary.json', `${JSON.stringify(run.summary, null, 2)}\n`);
  const curves = tensorBoardFile(run.workload.scalarsOf(run.metrics), run.metrics.startedAtMs ?? 0);
  if (curves !== null) await folder.tryWrite(curves.name, curves.content);
}

/** Writes `report.html`, and returns its path. The folder records a failure. */
export async function writeReport(folder: RunFolder, run: FinishedRun): Promise<string> {
  // Imported lazily, because the charting library is slow to load.
  const { renderReport } = await import('./report/report.ts');
  return folder.tryWrite('report.html', await renderReport(run));
}

/** Writes the events of all peers on one clock, each with its peer's position in the run. */
async function writeEvents(
  folder: RunFolder,
  { metrics, events, runnerLines }: LoggedRun,
  { manifest }: RunSummary,
): Promise<void> {
  if (manifest !== null) folder.log({ atMs: metrics.startedAtMs, peer: 'runner', type: 'run-started', manifest });
  for (const line of runnerLines) if (line.type === 'run-warning') folder.log(line);
  for (const event of events) folder.log(event);
  for (const { index, exit } of metrics.peers)
    if (exit !== null) folder.log({ atMs: events.at(-1)!.atMs, peer: 'runner', type: 'peer-exited', index, ...exit });
  await folder.close();
}
