import { START_MS } from '../../scenarios/simulation.ts';
import { withStoredNames } from '../../src/config/former-names.ts';
import { manifestDigest } from '../../src/config/run-identity.ts';
import { isGossip } from '../../src/config/swarm-config.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import { RunMetrics } from '../events/run-metrics.ts';
import { folderName, RunFolder } from '../local/run-folder.ts';
import { mergeLogs, noteExits, readLogs, unusableLog } from './logs/merge-logs.ts';
import { manifestMismatch, peersOfOneRun } from './logs/one-run.ts';
import { peerProcessLogs } from './logs/peer-process-log.ts';
import type { Log } from './logs/read-log.ts';
import { exclusionRemarks, fileRemarks, remarkText, runRemarks } from './logs/remarks.ts';
import { renderReport } from './report/report.ts';
import { tensorBoardFile } from './report/tensorboard.ts';
import { runSinks } from './sinks/sinks.ts';
import { type Summary, summarize } from './summary/summary.ts';

export interface ReportedRun {
  readonly summary: Summary;
  readonly reportFile: string;
  /** Problems found in the logs, and how they were handled. */
  readonly remarks: readonly string[];
}

/**
 * Builds a run's results folder, like that of `runScenario`, from its peers' logs or from an `events.jsonl`. Time
 * counts from when the first peer started listening, on the clock that most machines agree with. Throws CONFIG_INVALID.
 *
 * @param out The run's folder, or the path in which to create one.
 */
export async function reportRun(
  manifest: Manifest,
  files: readonly string[],
  out: string | RunFolder,
  modelFolder?: string,
): Promise<ReportedRun> {
  const read = await readLogs(files);
  const logs = read.filter((log) => !isOfAnotherRun(manifest, log));
  const others = read.filter((log) => !logs.includes(log));
  const processLogs = peerProcessLogs(logs);
  const { kept, excluded } = peersOfOneRun(processLogs, (log) => manifestMismatch(manifest, log));
  const remarks = [
    ...fileRemarks(logs, processLogs),
    ...others.map(({ file }) => ({ files: file, text: 'skipped because it belongs to a run with another manifest' })),
    ...exclusionRemarks(excluded),
  ];
  if (kept.length === 0) {
    const [first, ...more] = remarks;
    throw unusableLog(first!.files!, [first!.text, ...more.map(remarkText)].join('; '));
  }

  const { events, rows, leads } = mergeLogs(kept, manifest.peers, isGossip(manifest));
  const runnerLines = logs.flatMap((log) => log.runnerLines);
  const starts = runnerLines.flatMap((line) => (line.type === 'run-started' ? line.atMs : []));
  const startedAtMs = Math.min(events[0]!.atMs, ...starts);

  const metrics = new RunMetrics(manifest, rows);
  const folder = out instanceof RunFolder ? out : await RunFolder.create(out, folderName(manifest, startedAtMs));
  const sinks = runSinks({ folder, metrics, view: null });
  sinks.event({ atMs: startedAtMs, peer: 'runner', type: 'run-started', manifest: manifestDigest(manifest) });
  for (const line of runnerLines) if (line.type === 'run-warning') sinks.event(line);
  for (const event of events) sinks.event(event);
  noteExits(metrics, runnerLines);
  await sinks.end();

  remarks.push(...runRemarks(metrics, leads));
  const summary = summarize(manifest, metrics, startedAtMs, startedAtMs === START_MS ? 'simulated' : 'real');
  await folder.writeJson('manifest.json', withStoredNames(manifest));
  await folder.writeJson('summary.json', summary);
  const curves = tensorBoardFile(manifest, metrics, startedAtMs);
  if (curves !== null) await folder.write(curves.name, curves.content);
  const texts = remarks.map(remarkText);
  const page = renderReport({ manifest, metrics, summary, control: null, startedAtMs, remarks: texts, modelFolder });
  return { summary, reportFile: await folder.write('report.html', page), remarks: texts };
}

function isOfAnotherRun(manifest: Manifest, { runnerLines }: Log): boolean {
  return runnerLines.some((line) => line.type === 'run-started' && line.manifest !== manifestDigest(manifest));
}
