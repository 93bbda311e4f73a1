import { packArchive } from '../../runner/launch/host/archive.ts';
import type { Launch } from '../../runner/launch/launch.ts';
import type { LaunchFolderInit } from '../../runner/launch/launch-folder.ts';
import { latestOfRun } from '../../runner/launch/launch-record.ts';
import type { LaunchedWorkload } from '../../runner/launch/launched-workload.ts';
import { type WorkingCopy, workingCopyOf } from '../../runner/launch/uploads.ts';
import type { HostSetupInit } from '../../runner/ssh/host-setup.ts';
import { configError } from '../../src/support/errors.ts';
import { formatBytes, formatQuantity } from '../../src/support/format.ts';
import { printNotice } from '../output.ts';
import { openLaunch, openWorkload } from '../workloads/open-launch.ts';
import { type LaunchFlags, readLaunchKey, refuseLineBreaks, repeatableArguments, variablesOf } from './flags.ts';

/** What the user has asked for, wherever it runs. */
export interface LaunchRequest
  extends LaunchFolderInit,
    Pick<HostSetupInit, 'key' | 'relays' | 'port' | 'variables' | 'copy' | 'maxRestarts'> {
  readonly peers: number;
}

/** Throws CONFIG_INVALID. */
export async function requestOf(
  workload: LaunchedWorkload,
  { peers, copied }: { readonly peers: number; readonly copied: WorkingCopy | null },
  flags: LaunchFlags,
): Promise<LaunchRequest> {
  const { maxRestarts, out, scratch } = flags;
  refuseLineBreaks({ '--scratch': scratch });
  const resumed = flags.resume === undefined ? null : await openLaunch(await latestOfRun(flags.resume));
  if (resumed !== null) resumed.notify = printNotice;
  return {
    workload,
    openWorkload,
    peers,
    resumed,
    maxRestarts,
    out,
    key: await readLaunchKey(flags),
    relays: flags.relay ?? [],
    timeoutSeconds: flags.timeout,
    port: flags.port ?? null,
    variables: variablesOf(flags.env ?? []),
    copy: copied && archiveOf(copied, flags),
    args: repeatableArguments(process.argv.slice(2)),
  };
}

/** Throws CONFIG_INVALID if the resumed launch is of another kind. */
export function resumedAs<Kind extends Launch>(
  kind: new (...args: never[]) => Kind,
  resumed: Launch | null,
): Kind | null {
  if (resumed === null || resumed instanceof kind) return resumed;
  throw configError('--resume', `that run was launched with --on ${resumed.record.on}`, 'resume it in the same way');
}

/** Lists the working folder without the results and the key. Throws CONFIG_INVALID. */
export function workingCopy({ out, key, scratch }: LaunchFlags): WorkingCopy {
  return workingCopyOf('.', [out, key ?? [], scratch ?? []].flat());
}

function archiveOf({ files, folders }: WorkingCopy, { on }: LaunchFlags): Uint8Array {
  const archive = packArchive(new Map([...folders, ...files]));
  const target = on === 'ssh' ? 'to each host' : 'for the job';
  printNotice(`copying ${formatQuantity(files.size, 'file')} ${target} (${formatBytes(archive.length)})`);
  return archive;
}
