import { RunMetrics } from '../../events/run-metrics.ts';
import type { Workload } from '../workload.ts';
import { EventSample } from './event-sample.ts';
import { type MergedLogs, mergeLogs, noteExits, readLogs, unusableLog } from './merge-logs.ts';
import { peersOfOneRun } from './one-run.ts';
import { listeningOf, peerProcessLogs } from './peer-process-log.ts';
import type { Log, RunnerLine } from './read-log.ts';
import { exclusionRemarks, fileRemarks, type Remark, remarkText, runRemarks } from './remarks.ts';

const THINNED: Remark = {
  files: null,
  text: 'the logs are long, so the charts show a sample of their recurring events',
};

/** One run, as its logs describe it. */
export interface LoggedRun {
  readonly metrics: RunMetrics;
  readonly events: MergedLogs['events'];
  readonly runnerLines: readonly RunnerLine[];
  /** Problems found in the logs, and how they were handled. */
  readonly remarks: readonly string[];
}

/**
 * Finds the largest run of a workload in its peers' logs or in an `events.jsonl`, or the latest if tied. Times are those of the
 * clock that most machines agree with. Throws CONFIG_INVALID.
 */
export async function readRun(workload: Workload, files: readonly string[]): Promise<LoggedRun> {
  const sample = new EventSample(workload.meetsTarget);
  const read = await readLogs(files, sample);
  const isOfAnotherRun = ({ runnerLines }: Log) =>
    runnerLines.some((line) => line.type === 'run-started' && workload.digests?.includes(line.manifest) === false);
  const logs = read.filter((log) => !isOfAnotherRun(log));
  const processes = peerProcessLogs(logs);
  const { kept, excluded } = peersOfOneRun(processes, workload.mismatchAmong(processes));
  const remarks = [
    ...fileRemarks(logs, processes),
    ...read
      .filter(isOfAnotherRun)
      .map(({ file }) => ({ files: file, text: 'skipped because it belongs to a run with another manifest' })),
    ...exclusionRemarks(excluded),
  ];
  if (kept.length === 0) {
    const [first, ...more] = remarks;
    throw unusableLog(first!.files!, [first!.text, ...more.map(remarkText)].join('; '));
  }

  const planned = kept.reduce((most, log) => Math.max(most, listeningOf(log)?.run?.peers ?? 1), workload.outline.peers);
  const merged = mergeLogs(kept, planned, workload.mayGossip);
  const { events } = merged;
  const runnerLines = logs.flatMap((log) => log.runnerLines);
  const metrics = new RunMetrics(workload.outline, merged.rows);
  const starts = runnerLines.filter(({ type }) => type === 'run-started' || type === 'peer-started');
  metrics.startedAtMs = starts.reduce((first, { atMs }) => Math.min(first, atMs), events[0]!.atMs);
  for (const line of runnerLines) if (line.type === 'run-warning') metrics.event(line);
  for (const event of events) metrics.event(event);
  noteExits(metrics, runnerLines, merged);
  metrics.noteMissingLogs(planned);
  remarks.push(...runRemarks(metrics, merged.leads), ...(sample.isThinned ? [THINNED] : []));
  return { metrics, events, runnerLines, remarks: remarks.map(remarkText) };
}
