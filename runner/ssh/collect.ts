import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { formatList, formatQuantity } from '../../src/support/format.ts';
import { FILES } from '../launch/host/protocol.ts';
import { type Collected, HOSTS_FOLDER, type Launch } from '../launch/launch.ts';
import { journalOf, type SshRecord } from '../launch/launch-record.ts';
import { writeLogs } from '../launch/merged-logs.ts';
import { reasonOf } from '../launch/remote-folder.ts';
import { isModel, localPathOf, resultsAmong } from '../launch/result-files.ts';
import type { FollowedHost } from './followed-host.ts';

/** See `SshLaunch`. */
export interface LaunchOnHosts extends Launch<SshRecord> {
  readonly hosts: readonly FollowedHost[];
  canRestart(host: FollowedHost): boolean;
}

/** What a host had when its results were fetched. */
interface Fetched {
  /** False if the folder has been deleted, or taken over by a later launch. */
  readonly hasFolder: boolean;
  readonly hasCheckpoints: boolean;
  readonly hasSavedFiles: boolean;
}

/** See `Launch.collect`. */
export async function collect(run: LaunchOnHosts): Promise<Collected> {
  const fetched = await fetchResults(run);
  const { folder, metrics, finishedShards } = run;
  const hasResults = run.workload.launch.hasResults({
    folder,
    metrics,
    finishedShards,
    hasAllHosts: !fetched.includes(null),
  });
  const released = await Promise.all(run.hosts.map((host, index) => release(run, host, fetched[index]!, hasResults)));
  await writeLogs(run);
  return { hasResults, isComplete: !fetched.includes(null) && !released.includes(false) };
}

/** Returns what each host had, or null if it has not ended or some of its results are not here. */
export function fetchResults(run: LaunchOnHosts): Promise<(Fetched | null)[]> {
  return Promise.all(run.hosts.map((host) => fetchHost(run, host)));
}

export function describeLost({ name, lost, folder, shards }: FollowedHost): string {
  const left = `${formatQuantity(shards.length, 'peer')} may still be running there, and ${folder.path} holds its logs, checkpoints and models, and possibly the key`;
  return `cannot reach ${name} (${lost}); ${left}`;
}

export function isFetched(run: LaunchOnHosts, host: FollowedHost): boolean {
  return existsSync(`${savedFolderOf(run, host)}.fetched`);
}

function savedFolderOf(run: LaunchOnHosts, host: FollowedHost): string {
  return join(run.folder, HOSTS_FOLDER, `${run.hosts.indexOf(host)}`);
}

async function fetchHost(run: LaunchOnHosts, host: FollowedHost): Promise<Fetched | null> {
  const { name, folder } = host;
  if (!host.isOver) {
    if (host.lost !== null) run.notify(`${describeLost(host)}; run murmur stop or murmur fetch when it is back`);
    return null;
  }
  const saved = savedFolderOf(run, host);
  const targetOf = (path: string) => localPathOf(path, run.folder, saved);
  const withoutFolder = { hasFolder: false, hasCheckpoints: false, hasSavedFiles: false };
  if (existsSync(`${saved}.removed`)) return withoutFolder;
  try {
    const contents = await folder.list(journalOf(run.record));
    // A peer creates a deleted folder again for its last checkpoint.
    const wasDeleted = !contents?.files.includes(FILES.job);
    const expected = wasDeleted ? [] : host.results;
    const results = [
      ...new Set([...expected, ...resultsAmong(contents?.files ?? [], run.workload.launch.uploadedFiles)]),
    ];
    await folder.fetch(new Map(results.map((path) => [path, targetOf(path)])));
    const loss = wasDeleted ? describeLoss(run, host) : null;
    if (loss !== null) {
      run.notify(`${folder.path} is gone from ${name}, and with it ${loss}`);
      return null;
    }
    if (contents === null) return withoutFolder;
    await writeFile(`${saved}.fetched`, '');
    const hasSavedFiles = !results.every(isModel);
    const places = [saved, `${saved}-parent`].filter(existsSync).join(' and ');
    if (hasSavedFiles) run.notify(`the files that the script has saved on ${name} are in ${places}`);
    return { hasFolder: true, hasCheckpoints: contents.hasCheckpoints, hasSavedFiles };
  } catch (error) {
    run.notify(`${folder.path} remains on ${name} (${reasonOf(error)}); run murmur fetch to try again`);
    return null;
  }
}

/** Names the results that a host's deleted folder has taken with it, if any. */
function describeLoss(run: LaunchOnHosts, host: FollowedHost): string | null {
  const saved = savedFolderOf(run, host);
  const lost = [...host.results].filter((path) => !existsSync(localPathOf(path, run.folder, saved)));
  if (lost.length > 0) return formatList(lost);
  // The journal does not list the files outside of the working copy.
  const mayHaveSaved = run.workload.launch.savesOwnFiles && run.hasTrained && host.ready?.copies;
  return mayHaveSaved && !isFetched(run, host) ? 'any file that the script has saved there' : null;
}

/** Removes a host's secrets, and its whole folder if all that it holds is safe elsewhere. Returns whether that has worked. */
async function release(run: LaunchOnHosts, host: FollowedHost, fetched: Fetched | null, hasResults: boolean) {
  const { name, folder } = host;
  if (fetched?.hasFolder === false) return true;
  if (!host.isOver || folder.host.isUnreachable) return false;
  if (run.canRestart(host)) {
    run.notify(
      `the agent on ${name} is gone, perhaps in a reboot; murmur attach restarts it, and murmur stop ends the run`,
    );
    return false;
  }
  // The journal of an agent that has died may lack the start of training.
  const hasDied = host.ended === null && (run.hasTrained || fetched?.hasCheckpoints === true);
  // A copy of the working folder may hold the script's own checkpoints.
  const mayHoldCheckpoints = run.record.state === null || !run.hasTrained || fetched?.hasSavedFiles;
  const isNeeded = mayHoldCheckpoints && (run.isResumable || (run.hasTrained && !hasResults));
  const keeps = fetched === null || hasDied || isNeeded === true;
  try {
    await folder.release(journalOf(run.record), keeps);
  } catch (error) {
    run.notify(`${folder.path} remains on ${name} (${reasonOf(error)}); run murmur fetch to try again`);
    return false;
  }
  if (!keeps) await writeFile(`${savedFolderOf(run, host)}.removed`, '');
  else if (fetched !== null)
    run.notify(`the ${fetched.hasCheckpoints ? 'checkpoints' : 'files'} of ${name} remain in ${folder.path}`);
  return true;
}
