/** The local folder of a new launch, from which any later command opens it. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { systemClock } from '../../src/system/system-clock.ts';
import { createFreshFolder, RunFolder, safeFolderName } from '../local/run-folder.ts';
import type { Workload } from '../results/workload.ts';
import type { Launch, OpenWorkload } from './launch.ts';
import {
  type CommonRecord,
  LAUNCHING_FILE,
  type LaunchRecord,
  markLaunching,
  RECORD_FILE,
  RECORD_VERSION,
} from './launch-record.ts';
import type { LaunchedWorkload } from './launched-workload.ts';
import { inheritEvents } from './merged-logs.ts';

export interface LaunchFolderInit extends Pick<CommonRecord, 'timeoutSeconds' | 'args'> {
  readonly workload: LaunchedWorkload;
  readonly openWorkload: OpenWorkload;
  /** The launch that this one continues. */
  readonly resumed: Launch | null;
  /** The folder in which the run's folder is created. */
  readonly out: string;
}

/** Throws CONFIG_INVALID. */
export function createLaunchFolder({ out, workload }: LaunchFolderInit): Promise<string> {
  return createFreshFolder(out, safeFolderName(workload.name, systemClock.nowMs()));
}

export function commonRecord(id: string, { workload, timeoutSeconds, resumed, args }: LaunchFolderInit): CommonRecord {
  const { program, target } = workload;
  const isResumed = resumed !== null;
  return {
    version: RECORD_VERSION,
    id,
    kind: program.kind,
    target,
    timeoutSeconds,
    isResumed,
    cwd: process.cwd(),
    args,
  };
}

/** Writes the settings, the events of a resumed launch, and the record. Other commands then wait for `markStarted`. */
export async function recordLaunch<Record extends LaunchRecord, Opened extends Launch>(
  folder: string,
  { workload, openWorkload, resumed }: LaunchFolderInit,
  record: Record,
  Kind: new (folder: string, record: Record, workload: Workload) => Opened,
): Promise<Opened> {
  const results = RunFolder.open(folder);
  for (const [name, value] of Object.entries(workload.settingsFiles)) await results.writeJson(name, value);
  if (resumed !== null) await inheritEvents(resumed, folder);
  markLaunching(folder);
  await results.writeJson(RECORD_FILE, record);
  const run = new Kind(folder, record, await openWorkload(folder, record));
  for (const [shard, { swarmSamples }] of resumed?.peers.entries() ?? []) run.peers[shard]!.swarmSamples = swarmSamples;
  return run;
}

/** Call once the run needs no launcher. */
export function markStarted({ folder }: Launch): Promise<void> {
  return rm(join(folder, LAUNCHING_FILE));
}
