import { configError } from '../../src/support/errors.ts';
import { FILES } from '../launch/host/protocol.ts';
import { journalOf, withLaunchLock } from '../launch/launch-record.ts';
import { reasonOf } from '../launch/remote-folder.ts';
import { fetchResults } from './collect.ts';
import type { FollowedHost } from './followed-host.ts';
import { RemoteHost } from './remote-host.ts';
import type { SshLaunch } from './ssh-launch.ts';
import { findStates, type StoredState } from './stored-states.ts';

/**
 * Checks that a new launch can continue an earlier one, and fetches what it would overwrite on the hosts. Returns the
 * states that remain of that launch. Throws CONFIG_INVALID or PEER_FAILED.
 */
export async function prepareResume(
  earlier: SshLaunch,
  { hosts, state }: { readonly hosts: readonly string[]; readonly state: string | null },
  notify: (line: string) => void,
): Promise<StoredState[]> {
  const { record, peers } = earlier;
  if (hosts.length !== peers.length)
    throw configError('--peers', `that run has ${peers.length} peers, not ${hosts.length}`, 'keep their number');
  if (record.state !== state)
    throw configError('--state', 'that run has its checkpoints in another folder', 'remove this option');
  const isDropped = ({ name }: FollowedHost) => !hosts.includes(name);
  const found = await Promise.all(earlier.hosts.map((host) => inspect(host, isDropped(host))));
  if (found.includes('running')) throw stillRunning();
  const reached = earlier.hosts.filter((_, index) => found[index] !== null);
  const lost = earlier.hosts.filter((host) => !reached.includes(host));
  const parentOf = ({ folder }: FollowedHost) => state ?? `${folder.path}/${FILES.state}`;
  const own = await Promise.all(reached.map((host) => findStates(host.folder.host, parentOf(host))));
  // The hosts may share their home folder with a lost one.
  const witness = reached[0]?.folder.host ?? new RemoteHost(hosts[0]!, record.ssh, record.timeoutSeconds);
  const shared = state === null ? await Promise.all(lost.map((host) => findStates(witness, parentOf(host)))) : [];
  const states = [...own.flat(), ...shared.flat().map((each) => ({ ...each, isUsable: false }))];
  if (state === null && states.length === 0 && !found.includes('checkpoints')) throw noCheckpoints(lost);
  await earlier.refresh();
  // A command that follows a finished run may be deleting its checkpoints right now.
  if (state === null && !earlier.wasStopped && earlier.finishedShards.length === peers.length) throw noCheckpoints([]);
  // A command that still follows that run would restart its agents.
  if (earlier.hosts.some((host) => earlier.canRestart(host) || (lost.includes(host) && !host.isOver)))
    await earlier.stopAndWait();
  if (earlier.hosts.some(({ isOver, lost }) => !isOver && lost === null)) throw stillRunning();
  for (const { name, folder } of record.hosts.filter(({ folder }) => !folder.includes('/murmuration/runs/')))
    notify(`warning: the run continues in ${folder} on ${name}, which a reboot may delete`);
  for (const host of lost) notify(`resuming without ${host.name}, which cannot be reached`);
  earlier.notify = notify;
  // A script's files stay on the host, and a later model replaces the trainer's, so a failure here loses nothing.
  await withLaunchLock(earlier.folder, () => fetchResults(earlier));
  for (const { name, folder } of reached.filter(isDropped)) {
    await folder.release(journalOf(record), true);
    notify(`${folder.path} remains on ${name} until murmur clean removes it`);
  }
  return states;
}

/** Returns null if the host cannot be reached, and the new launch does not need it. */
async function inspect({ name, folder }: FollowedHost, isDropped: boolean): Promise<string | null> {
  try {
    return await folder.inspect();
  } catch (error) {
    if (isDropped) return null;
    if (!folder.host.isUnreachable) throw error;
    const hint = 'to resume without it, remove it from the host file or replace it there';
    throw configError('--hosts', `cannot reach ${name} (${reasonOf(error)})`, hint);
  }
}

function noCheckpoints(lost: readonly FollowedHost[]): Error {
  const problem =
    lost.length === 0
      ? 'the hosts have no checkpoints of that run, which may have finished'
      : 'the hosts that can be reached have no checkpoints of that run';
  return configError('--resume', problem, 'remove this option to start anew');
}

function stillRunning(): Error {
  const hint = 'use murmur attach, or murmur stop it first; while it runs, only a lost host can be replaced';
  return configError('--resume', 'that run is still going on', hint);
}
