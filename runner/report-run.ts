import { START_MS } from '../scenarios/simulation.ts';
import { withStoredNames } from '../src/former-names.ts';
import type { Manifest } from '../src/manifest.ts';
import { manifestDigest } from '../src/run-identity.ts';
import { MurmurError } from '../src/support/errors.ts';
import { isGossip } from '../src/swarm-config.ts';
import { folderName, RunFolder } from './local/run-folder.ts';
import { clockLeads, setClocks } from './logs/clocks.ts';
import { peersOfOneRun } from './logs/one-run.ts';
import { type PeerProcessLog, peerProcessLogs } from './logs/peer-process-log.ts';
import { rowsOf } from './logs/peer-rows.ts';
import { type Log, type RunnerLine, readLog } from './logs/read-log.ts';
import { exclusionRemarks, fileRemarks, remarkText, runRemarks } from './logs/remarks.ts';
import { renderReport } from './report/report.ts';
import { tensorBoardFile } from './report/tensorboard.ts';
import type { RunEvent } from './sinks/event-sink.ts';
import { RunMetrics } from './sinks/run-metrics.ts';
import { runSinks } from './sinks/sinks.ts';
import { type Summary, summarize } from './summary/summary.ts';

/** The maximum delay between two peers' log entries for the same meeting, by direct handshake and by gossip. */
const HANDSHAKE_MS = 5_000;
const GOSSIP_DELAY_MS = 60_000;

export interface ReportedRun {
  readonly summary: Summary;
  readonly reportFile: string;
  /** Problems found in the logs, and how they were handled. */
  readonly remarks: readonly string[];
}

/**
 * Builds a run's results folder, like that of `runScenario`, from its peers' logs or from an `events.jsonl`. Time
 * counts from when the first peer started listening, on the clock that most machines agree with. Throws CONFIG_INVALID.
 */
export async function reportRun(
  manifest: Manifest,
  files: readonly string[],
  out: string,
  modelFolder?: string,
): Promise<ReportedRun> {
  const read: Log[] = [];
  for (const file of new Set(files)) read.push(await readFileOf(file));
  const logs = read.filter((log) => !isOfAnotherRun(manifest, log));
  const others = read.filter((log) => !logs.includes(log));
  const processLogs = peerProcessLogs(logs);
  const { kept, excluded } = peersOfOneRun(manifest, processLogs);
  const remarks = [
    ...fileRemarks(logs, processLogs),
    ...others.map(({ file }) => ({ files: file, text: 'skipped because it belongs to a run with another manifest' })),
    ...exclusionRemarks(excluded),
  ];
  if (kept.length === 0) {
    const [first, ...more] = remarks;
    throw unusable(first!.files!, [first!.text, ...more.map(remarkText)].join('; '));
  }

  // Events from a run's folder already share one clock and need no correction.
  const byOwnClocks = kept.filter(({ index }) => index === null);
  const leads = clockLeads(byOwnClocks, isGossip(manifest) ? GOSSIP_DELAY_MS : HANDSHAKE_MS);
  const processes = setClocks(kept, leads).sort((one, other) => startOf(one) - startOf(other));
  const runnerLines = logs.flatMap((log) => log.runnerLines);
  const starts = runnerLines.flatMap((line) => (line.type === 'run-started' ? line.atMs : []));
  const startedAtMs = Math.min(startOf(processes[0]!), ...starts);

  const rows = rowsOf(processes, manifest.peers);
  const metrics = new RunMetrics(manifest, Math.max(manifest.peers, ...rows.map((row) => row + 1)));
  const folder = await RunFolder.create(out, folderName(manifest, startedAtMs));
  const sinks = runSinks({ folder, metrics, view: null });
  sinks.event({ atMs: startedAtMs, peer: 'runner', type: 'run-started', manifest: manifestDigest(manifest) });
  for (const event of inOrder(processes, rows)) sinks.event(event);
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

async function readFileOf(file: string): Promise<Log> {
  try {
    return await readLog(file);
  } catch (error) {
    throw unusable(file, `cannot be read (${(error as NodeJS.ErrnoException).code})`);
  }
}

function isOfAnotherRun(manifest: Manifest, { runnerLines }: Log): boolean {
  return runnerLines.some((line) => line.type === 'run-started' && line.manifest !== manifestDigest(manifest));
}

function startOf({ events }: PeerProcessLog): number {
  return events[0]!.atMs;
}

function inOrder(processes: readonly PeerProcessLog[], rows: readonly number[]): RunEvent[] {
  return processes
    .flatMap(({ events }, which) => events.map((event): RunEvent => ({ index: rows[which]!, ...event })))
    .sort((one, other) => one.atMs - other.atMs);
}

/** Records the peers' exits. Once any peer has finished, peers without a final report count as exited. */
function noteExits(metrics: RunMetrics, runnerLines: readonly RunnerLine[]): void {
  for (const line of runnerLines) {
    if (line.type === 'peer-exited' && line.index < metrics.peers.length) metrics.exited(line.index, line);
  }
  const isOver = metrics.peers.some(({ report }) => report !== null);
  for (const { index, name, report, exit } of metrics.peers) {
    if (isOver && name !== null && report === null && exit === null)
      metrics.exited(index, { code: null, signal: null });
  }
}

function unusable(file: string, problem: string): MurmurError {
  const hint = 'pass the output of murmur peer --json and the manifest of the same run';
  return new MurmurError({ code: 'CONFIG_INVALID', field: file, problem, hint });
}
