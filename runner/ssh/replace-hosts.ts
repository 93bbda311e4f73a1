import { hostFolderName, RECORD_FILE, randomLaunchId, recordedHosts, type SshRecord } from '../launch/launch-record.ts';
import { RunFolder } from '../local/run-folder.ts';
import type { FollowedHost } from './followed-host.ts';
import type { HostSetup } from './host-setup.ts';
import type { SshLaunch } from './ssh-launch.ts';

/** A lost host, and the name of the one that takes over its shards. */
export interface Replacement {
  readonly host: FollowedHost;
  readonly name: string;
}

/**
 * Pairs a run's lost hosts with new ones, and names a host that still runs. Returns null unless the run is still going on,
 * and `names` replaces its lost hosts one for one.
 */
export async function findReplacements(
  run: SshLaunch,
  names: readonly string[],
): Promise<{ survivor: FollowedHost; replacements: Replacement[] } | null> {
  const dropped = run.hosts.filter(({ name }) => !names.includes(name));
  const added = [...new Set(names)].filter((name) => !run.hosts.some((host) => host.name === name));
  if (added.length === 0 || added.length !== dropped.length) return null;
  await run.refresh();
  const isRunning = ({ isOver, lost }: FollowedHost) => !isOver && lost === null;
  const survivor = run.hosts.find(isRunning);
  if (survivor === undefined || dropped.some(isRunning) || !run.hasTrained || run.wasStopped) return null;
  return { survivor, replacements: dropped.map((host, k) => ({ host, name: added[k]! })) };
}

/**
 * Starts an agent on the new host, which continues the lost host's journal. Throws PEER_FAILED.
 *
 * @param args The command's arguments, which replace those in the record.
 */
export async function moveHost(
  setup: HostSetup,
  run: SshLaunch,
  { host, name }: Replacement,
  args: SshRecord['args'],
): Promise<void> {
  const index = run.hosts.indexOf(host);
  const folder = await setup.installAgain(run, host, name, hostFolderName(randomLaunchId(), index));
  const hosts = recordedHosts(run.folder).with(index, { name, folder: folder.path, shards: [...host.shards] });
  await RunFolder.open(run.folder).writeJson(RECORD_FILE, { ...run.record, args, hosts });
  run.followReplacements();
  const { agents } = host;
  await setup.restartAgent(host);
  if (host.agents > agents) return;
  await folder.release(null, true);
  throw folder.host.failure({ status: 1, message: 'its agent has failed to start' });
}
