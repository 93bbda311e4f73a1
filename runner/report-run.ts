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
import { fileRemarks, leftOutRemarks, remarkText, runRemarks } from './logs/remarks.ts';
import { renderReport } from './report/report.ts';
import { tensorBoardFile } from './report/tensorboard.ts';
import type { RunEvent } from './sinks/event-sink.ts';
import { RunMetrics } from './sinks/run-metrics.ts';
import { runSinks } from './sinks/sinks.ts';
import { type Summary, summarize } from './summary/summary.ts';

/** How far apart two peers may tell that they met: by a handshake, or when a word about the other one comes round. */
const HANDSHAKE_MS = 5_000;
const HEARSAY_MS = 60_000;

export interface ReportedRun {
  readonly summary: Summary;
  readonly reportFile: string;
  /** What was not as it should be in the logs, and what was done about it. */
  readonly remarks: readonly string[];
}

/**
 * Measures a run from what its peers printed, or from the `events.jsonl` of a run's folder, and leaves the folder that
 * `runScenario` would have left. Time counts from when the first peer listened, by the clock that most machines agree with. Throws
 * CONFIG_INVALID.
 */
export async function reportRun(manifest: Manifest, files: readonly string[], out: string): Promise<ReportedRun> {
  const read: Log[] = [];
  for (const file of new Set(files)) read.push(await readFileOf(file));
  const logs = read.filter((log) => !isOfAnotherRun(manifest, log));
  const others = read.filter((log) => !logs.includes(log));
  const told = peerProcessLogs(logs);
  const { kept, leftOut } = peersOfOneRun(manifest, told);
  const remarks = [
    ...fileRemarks(logs, told),
    ...others.map(({ file }) => ({ files: file, text: 'left out: it is of a run with another manifest' })),
    ...leftOutRemarks(leftOut),
  ];
  if (kept.length === 0) {
    const [first, ...more] = remarks;
    throw unusable(first!.files!, [first!.text, ...more.map(remarkText)].join('; '));
  }

  // A run's folder tells all times by one clock.
  const byOwnClocks = kept.filter(({ index }) => index === null);
  const leads = clockLeads(byOwnClocks, isGossip(manifest) ? HEARSAY_MS : HANDSHAKE_MS);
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
  const page = renderReport({ manifest, metrics, summary, control: null, startedAtMs, remarks: texts });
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

/** Where somebody told its end, a peer that told none has none to tell. */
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
  const hint = 'give what murmur peer --json printed, with the manifest of that run';
  return new MurmurError({ code: 'CONFIG_INVALID', field: file, problem, hint });
}
