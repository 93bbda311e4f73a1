import type { Network } from '../../protocols/network.ts';
import { fetchPaths } from '../../protocols/paths/paths.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import { firstNotified, Timeout } from '../../src/support/notifier.ts';
import type { SwarmNode } from '../engine/swarm-node.ts';
import type { Member } from '../membership/member.ts';

/** A live member connects to a new peer and sends its status within this time, even if the first dial fails. */
const DISCOVERY_MS = 8_000;

interface ClaimComponents {
  readonly node: SwarmNode;
  readonly network: Network;
  readonly clock: Clock;
}

/**
 * Throws CONFIG_INVALID if another live peer has this peer's shard. Of two peers that start together, the one with the
 * lower ID keeps it. A run with a single shard does not split its data, so further peers only get a warning.
 */
export async function claimShard(components: ClaimComponents, planned: number): Promise<void> {
  const { node, network, clock } = components;
  const { members, reporter } = node;
  const shard = node.shard.number;
  const holdsShard = ({ name, status }: Member) => {
    if (status?.shard !== shard) return false;
    if (status.state === 'finishing') return true;
    // A peer that lists its applied updates without finishing is leaving, as the sidecar of a killed loop does.
    if (status.applied !== null) return false;
    return status.state === 'training' || name < network.self;
  };
  const rivals = await listedWithShard(components, shard);
  const knowsAll = () =>
    members.everyLive(({ status }) => status !== null) && rivals.every((name) => members.get(name) !== undefined);
  const discovery = new Timeout(clock, DISCOVERY_MS);
  while (!discovery.hasElapsed && !knowsAll()) await firstNotified([members.changes, discovery]);
  discovery.cancel();
  const holder = members.live().find(holdsShard);
  if (holder === undefined) return;
  const problem = `is taken by the peer at ${holder.status!.addresses[0] ?? holder.name}`;
  const hint = `pass peers=${planned + 1} to add a peer to this run, or another name to start a different run`;
  if (planned > 1) throw new MurmurError({ code: 'CONFIG_INVALID', field: `shard ${shard}`, problem, hint });
  reporter.warn('SHARD_TAKEN', `the only shard of the run ${problem}; ${hint}`);
}

/** Asks a neighbor which of its connections have a shard, because a late joiner may not have met those peers yet. */
async function listedWithShard(components: ClaimComponents, shard: number): Promise<PeerName[]> {
  const { node, network } = components;
  for (const { name } of node.members.live().filter((member) => network.connected.has(member.name))) {
    try {
      const { members } = await fetchPaths(components, name);
      const listed = members.filter((each) => each.shard === shard && each.path !== null);
      return listed.map((each) => each.name).filter((each) => each !== network.self);
    } catch (error) {
      // That neighbor has just left, so ask the next one.
      if (!isFailure(error)) throw error;
    }
  }
  return [];
}
