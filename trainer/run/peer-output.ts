import { hostname } from 'node:os';
import { join } from 'node:path';
import { makeStateFolder } from '../../peer/checkpoint/state-folder.ts';
import type { PeerReport } from '../../peer/events/events.ts';
import type { EventSink } from '../../runner/events/event-sink.ts';
import { combineSinks } from '../../runner/events/event-sink.ts';
import { thinnedUnlessSupervised } from '../../runner/events/thinned-sink.ts';
import { createFreshFolder, folderName } from '../../runner/local/run-folder.ts';
import type { HttpAddress } from '../../runner/results/http-server.ts';
import { readRun } from '../../runner/results/logs/read-run.ts';
import { AppendedLog } from '../../runner/results/sinks/appended-log.ts';
import { jsonLines, peerLines } from '../../runner/results/sinks/peer-lines.ts';
import type { SummaryLine } from '../../runner/results/summary/summary-line.ts';
import { timeLines } from '../../runner/results/summary/summary-lines.ts';
import { configError } from '../../src/support/errors.ts';
import { isSupervised } from '../../src/system/supervision.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import type { Manifest } from '../manifest.ts';
import { trainerWorkload } from '../results/trainer-workload.ts';

export interface PeerOutputOptions {
  readonly state?: string | undefined;
  readonly models?: string | undefined;
  readonly json?: boolean | undefined;
  /** The address of the HTTP endpoint. */
  readonly metrics?: HttpAddress | undefined;
}

/** Where a peer process keeps its results. */
export interface PeerFiles {
  /** Undefined only under a supervisor that wants no models. */
  readonly models: string | undefined;
  /** Null if standard output has the events. */
  readonly events: string | null;
}

/**
 * Chooses the files of a peer process. By default, they are in its state folder, or else in a new folder in `runs`. Throws
 * CONFIG_INVALID if the model would be lost.
 */
export async function peerFiles(manifest: Manifest, { state, models, json }: PeerOutputOptions): Promise<PeerFiles> {
  if (isSupervised()) return { models, events: null };
  if (state !== undefined) await makeStateFolder(state);
  const needsEvents = state !== undefined || !json;
  if (!needsEvents && models !== undefined) return { models, events: null };
  const folder =
    state ??
    (await createFreshFolder('runs', folderName(manifest, systemClock.nowMs())).catch(() => {
      if (models !== undefined) return models;
      throw configError('--models', 'cannot create a folder for the model in runs', 'pass a writable folder');
    }));
  const name = folder === models ? `events-${hostname()}-${process.pid}.jsonl` : 'events.jsonl';
  return { models: models ?? join(folder, 'replicas'), events: needsEvents ? join(folder, name) : null };
}

/** Creates the event sinks of a peer process. Throws CONFIG_INVALID if its log or its metrics port is unavailable. */
export async function peerSinks(
  manifest: Manifest,
  { json, metrics }: PeerOutputOptions,
  events: string | null,
): Promise<EventSink> {
  const print = (line: string) => void process.stdout.write(`${line}\n`);
  const lines = json ? jsonLines(print) : peerLines(print, manifest.target.metric);
  const logs = thinnedUnlessSupervised(combineSinks([lines, ...(events === null ? [] : [new AppendedLog(events)])]));
  if (metrics === undefined) return logs;
  // Imported on demand, because the Prometheus client is slow to load.
  const { HttpEndpoint } = await import('../../runner/results/sinks/http-endpoint.ts');
  return combineSinks([logs, await HttpEndpoint.start(manifest, metrics)]);
}

/** Returns the time to target as far as a peer's own log shows it, and the paths of the peer's files. */
export async function peerResultLines(
  manifest: Manifest,
  reports: readonly PeerReport[],
  events: string | null,
): Promise<SummaryLine[]> {
  const models = reports.flatMap(({ file }): SummaryLine[] => (file === null ? [] : [['model', file]]));
  if (events === null) return models;
  const workload = trainerWorkload(manifest);
  // A log that a full disk has cut short is no reason to fail, and the peer has warned about it.
  const run = await readRun(workload, [events]).catch(() => null);
  const times = run === null ? [] : timeLines({ workload, summary: workload.summarize(run.metrics) });
  return [...times, ...models, ['events', events]];
}
