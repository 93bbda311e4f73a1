import { configError } from '../../src/support/errors.ts';
import { withFolderLock } from '../local/folder-lock.ts';
import { fetchResults } from './collect.ts';
import type { LaunchedRun } from './launched-run.ts';

/** Checks that a new launch can take over the folders of an earlier one, and fetches what it would overwrite there. */
export async function prepareResume(
  earlier: LaunchedRun,
  { hosts, state }: { readonly hosts: readonly string[]; readonly state: string | null },
  notify: (line: string) => void,
): Promise<void> {
  const { record } = earlier;
  if (record.hosts.flatMap(({ name, shards }) => shards.map(() => name)).join() !== hosts.join())
    throw configError('--resume', 'that run had other hosts or peers', 'use its host file');
  if (record.state !== state)
    throw configError('--state', 'that run has its checkpoints in another folder', 'remove this option');
  const found = await Promise.all(earlier.hosts.map(({ folder }) => folder.inspect()));
  if (found.includes('running')) throw stillRunning();
  if (state === null && !found.includes('checkpoints'))
    throw configError(
      '--resume',
      'the hosts have no checkpoints of that run, which may have finished',
      'remove this option to start anew',
    );
  // A command that still follows that run would restart its agents.
  await earlier.refresh();
  if (earlier.hosts.some((host) => earlier.canRestart(host))) await earlier.stopAndWait();
  if (earlier.hosts.some(({ isOver, lost }) => !isOver && lost === null)) throw stillRunning();
  earlier.notify = notify;
  for (const { name, folder } of record.hosts.filter(({ folder }) => !folder.includes('/murmuration/runs/')))
    notify(`warning: the run continues in ${folder} on ${name}, which a reboot may delete`);
  // A script's files stay on the host, and a later model replaces the trainer's, so a failure here loses nothing.
  await withFolderLock(earlier.folder, () => fetchResults(earlier));
}

function stillRunning(): Error {
  return configError('--resume', 'that run is still going on', 'use murmur attach, or murmur stop it first');
}
