/** The local folder of a new launch, from which any later command opens it. */
import { rm } from 'node:fs/promises';
import { systemClock } from '../../src/system/system-clock.ts';
import { createFreshFolder, RunFolder, safeFolderName } from '../local/run-folder.ts';
import { LaunchedRun, type OpenWorkload } from '../ssh/ssh-launch.ts';
import { LAUNCHING_FILE, type LaunchRecord, markLaunching, RECORD_FILE, RECORD_VERSION } from './launch-record.ts';
import type { LaunchedWorkload } from './launched-workload.ts';
import { inheritEvents } from './merged-logs.ts';

export interface LaunchFolderInit extends Pick<LaunchRecord, 'ssh' | 'timeoutSeconds' | 'state' | 'args'> {
  readonly workload: LaunchedWorkload;
  readonly openWorkload: OpenWorkload;
  /** The launch that this one continues. */
  readonly resumed: LaunchedRun | null;
  /** The folder in which the run's folder is created. */
  readonly out: string;
}

/** Throws CONFIG_INVALID. */
export function createLaunchFolder({ out, workload }: LaunchFolderInit): Promise<string> {
  return createFreshFolder(out, safeFolderName(workload.name, systemClock.nowMs()));
}

/** Writes the settings, the events of a resumed launch, and the record. Other commands then wait for `markStarted`. */
export async function recordLaunch(
  folder: string,
  { workload, openWorkload, ssh, timeoutSeconds, state, args, resumed }: LaunchFolderInit,
  { id, hosts }: Pick<LaunchRecord, 'id' | 'hosts'>,
): Promise<LaunchedRun> {
  const results = RunFolder.open(folder);
  for (const [name, value] of Object.entries(workload.settingsFiles)) await results.writeJson(name, value);
  if (resumed !== null) await inheritEvents(resumed, folder);
  markLaunching(folder);
  await results.writeJson(RECORD_FILE, {
    version: RECORD_VERSION,
    id,
    kind: workload.program.kind,
    target: workload.target,
    ssh,
    timeoutSeconds,
    state,
    isResumed: resumed !== null,
    cwd: process.cwd(),
    args,
    hosts,
  } satisfies LaunchRecord);
  const run = await LaunchedRun.open(folder, openWorkload);
  for (const [shard, { swarmSamples }] of resumed?.peers.entries() ?? []) run.peers[shard]!.swarmSamples = swarmSamples;
  return run;
}

/** Call once all peers have been started, after which the run needs no launcher. */
export function markStarted({ folder }: LaunchedRun): Promise<void> {
  return rm(RunFolder.open(folder).file(LAUNCHING_FILE));
}
