import type { OwnLoopRun } from '../../../peer/events/events.ts';
import { MurmurError } from '../../../src/support/errors.ts';
import { RunMetrics } from '../../events/run-metrics.ts';
import { type MergedLogs, mergeLogs, noteExits, unusableLog } from './merge-logs.ts';
import { peersOfOneRun } from './one-run.ts';
import { type PeerProcessLog, peerProcessLogs } from './peer-process-log.ts';
import type { Log } from './read-log.ts';
import { exclusionRemarks, fileRemarks, remarkText, runRemarks } from './remarks.ts';

/** A run of a user's own training loop, reconstructed from its peers' logs. */
export interface LoggedOwnLoop {
  readonly run: OwnLoopRun;
  readonly digest: string | null;
  readonly merged: MergedLogs;
  readonly metrics: RunMetrics;
  /** Problems found in the logs, and how they were handled. */
  readonly remarks: readonly string[];
}

/** Finds the largest run in the logs, or the latest if tied. Throws CONFIG_INVALID if there is none. */
export function ownLoopIn(logs: readonly Log[]): LoggedOwnLoop {
  const processes = peerProcessLogs(logs);
  if (processes.length === 0) throw unusableLog(logs[0]!.file, 'contains no peer events');
  const [first] = peersOfOneRun(processes, (log) => (runOf(log) === undefined ? 'has a manifest' : null)).kept;
  if (first === undefined) {
    const problem = 'the logs do not describe their run, so its manifest is required';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--run', problem, hint: 'add --run manifest.json' });
  }
  const digest = listeningOf(first)!.manifest;
  const { kept, excluded } = peersOfOneRun(processes, (log) => {
    const listening = listeningOf(log);
    return listening === undefined || listening.manifest === digest ? null : 'belonged to another run';
  });
  const run = { ...runOf(first)!, peers: Math.max(...kept.map((log) => runOf(log)?.peers ?? 1)) };
  const merged = mergeLogs(kept, run.peers, true);
  const metrics = new RunMetrics(run, merged.rows);
  for (const event of merged.events) metrics.event(event);
  noteExits(
    metrics,
    logs.flatMap(({ runnerLines }) => runnerLines),
  );
  const remarks = [
    ...fileRemarks(logs, processes),
    ...exclusionRemarks(excluded),
    ...runRemarks(metrics, merged.leads),
  ];
  return { run, digest, merged, metrics, remarks: remarks.map(remarkText) };
}

function listeningOf({ events }: PeerProcessLog) {
  return events.find((event) => event.type === 'listening');
}

function runOf(log: PeerProcessLog): OwnLoopRun | undefined {
  return listeningOf(log)?.run;
}
