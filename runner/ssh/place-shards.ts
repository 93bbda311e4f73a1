/** Decides which host trains each shard, and brings the shards' checkpoints there. */

import type { SshRecord } from '../launch/launch-record.ts';
import { reasonOf } from '../launch/remote-folder.ts';
import type { AgentFolder } from './agent-folder.ts';
import { type Assignment, assignShards } from './assign-shards.ts';
import { RemoteHost } from './remote-host.ts';
import { prepareResume } from './resume.ts';
import type { SshLaunch } from './ssh-launch.ts';
import { copyState, findStates } from './stored-states.ts';

interface PlacementInit extends Pick<SshRecord, 'ssh' | 'timeoutSeconds' | 'state'> {
  /** One host per peer, in the order of the host file. */
  readonly hosts: readonly string[];
  readonly resumed: SshLaunch | null;
}

/** Throws CONFIG_INVALID or PEER_FAILED. */
export async function placeShards(init: PlacementInit, notify: (line: string) => void): Promise<Assignment> {
  const { hosts, state, resumed, ssh, timeoutSeconds } = init;
  const earlier =
    resumed?.peers.map((_, shard) => resumed.hosts.find(({ shards }) => shards.includes(shard))!.name) ?? [];
  const left = resumed === null ? [] : await prepareResume(resumed, init, notify);
  const others = state === null ? [] : [...new Set(hosts)].filter((name) => !earlier.includes(name));
  const kept = await Promise.all(others.map((name) => findStates(new RemoteHost(name, ssh, timeoutSeconds), state!)));
  return assignShards(hosts, [...left, ...kept.flat()], earlier);
}

/** Copies the checkpoints of the shards that change hosts, and names the peers that have none. Throws if none is left. */
export async function moveStates(
  { hosts, moves, lacking }: Assignment,
  folders: readonly AgentFolder[],
  { state, resumed, scratch }: PlacementInit & { readonly scratch: string },
  notify: (line: string) => void,
): Promise<void> {
  const without = [...lacking];
  for (const move of moves) {
    const target = folders.find(({ host }) => host.name === hosts[move.shard])!;
    const source = move.isUsable ? move.folder.host.name : move.folder.path;
    notify(`copying the checkpoint of peer ${move.shard} from ${source} to ${target.host.name}`);
    await copyState(move, target, { parent: state, scratch }).catch((error) => {
      if (without.push(move.shard) === hosts.length) throw error;
      notify(`warning: cannot copy that checkpoint (${reasonOf(error)})`);
    });
  }
  if (without.length < hosts.length)
    for (const shard of without)
      notify(`[${shard}] on ${hosts[shard]} has no checkpoint, and takes the weights from the other peers`);
  else if (state !== null || resumed !== null)
    notify('the hosts have no checkpoints, so training starts from the beginning');
}
