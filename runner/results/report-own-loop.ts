import type { LoggedTarget } from '../../scenarios/script-scenario.ts';
import { RunFolder, safeFolderName } from '../local/run-folder.ts';
import { findTargetReached, preferringPooled, requireLogged } from '../script/results/logged-target.ts';
import { type OwnLoopSummary, summarizeOwnLoop } from '../script/results/own-loop-summary.ts';
import { readLogs } from './logs/merge-logs.ts';
import { type LoggedOwnLoop, ownLoopIn } from './logs/own-loop-logs.ts';
import { renderOwnLoopReport } from './report/own-loop-report.ts';
import { loggedTensorBoardFile } from './report/tensorboard.ts';
import type { SimulatedSetup } from './summary/simulation-lines.ts';

export interface ReportedOwnLoop {
  readonly summary: OwnLoopSummary;
  readonly reportFile: string;
  /** Problems found in the logs, and how they were handled. */
  readonly remarks: readonly string[];
}

/** Builds a results folder in `out` from the event logs of a user's own training loop. Throws CONFIG_INVALID. */
export async function reportOwnLoop(
  files: readonly string[],
  out: string,
  target: LoggedTarget | null,
): Promise<ReportedOwnLoop> {
  const logged = ownLoopIn(await readLogs(files));
  if (target !== null) requireLogged(target, logged.metrics);
  const { events } = logged.merged;
  const folder = await RunFolder.create(out, safeFolderName(logged.run.name, events[0]!.atMs));
  for (const event of events) folder.log(event);
  await folder.close();
  return writeOwnLoopResults(folder, logged, target);
}

/** Writes the summary, the TensorBoard curves and the report. Throws CONFIG_INVALID. */
export async function writeOwnLoopResults(
  folder: RunFolder,
  { run, digest, merged, metrics, remarks }: LoggedOwnLoop,
  given: LoggedTarget | null,
  simulation?: SimulatedSetup,
): Promise<ReportedOwnLoop> {
  const target = given && preferringPooled(given, metrics);
  const reached = target && findTargetReached(target, metrics, merged);
  const summary = { ...summarizeOwnLoop({ run, digest, metrics, target, reached }), ...(simulation && { simulation }) };
  const startedAtMs = metrics.trainingFromMs ?? merged.events[0]!.atMs;
  await folder.writeJson('summary.json', summary);
  const curves = loggedTensorBoardFile(metrics, startedAtMs);
  if (curves !== null) await folder.write(curves.name, curves.content);
  const page = renderOwnLoopReport({ metrics, summary, startedAtMs }, remarks);
  return { summary, reportFile: await folder.write('report.html', page), remarks };
}
