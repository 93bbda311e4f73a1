import { fetchPaths, type MemberPath } from '../../../protocols/paths/paths.ts';
import { isGossip, type SwarmConfig } from '../../../src/config/swarm-config.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import { isFailure } from '../../../src/support/errors.ts';
import { firstNotified, Timeout } from '../../../src/support/notifier.ts';
import type { AgreementComponents } from './start-agreement.ts';

/** A live member connects to a new peer and sends its status within this time, even if the first dial fails. */
const DISCOVERY_MS = 8_000;

/**
 * Waits until this peer has met the peers that a neighbor is connected to. A late joiner needs them to find out whether
 * its shard is taken, and who has the fastest uplink to download from. In a gossip topology, where a peer never meets
 * most members, it waits only for the status of those with its own shard.
 *
 * @returns The other members that the neighbor has listed, whether or not this peer could meet them.
 */
export async function discoverMembers(components: AgreementComponents, config: SwarmConfig): Promise<PeerName[]> {
  const { node, clock } = components;
  const { members } = node;
  const listed = await membersOfNeighbor(components);
  const isDiscovered = ({ name, shard, path }: MemberPath) => {
    if (path === null) return true;
    const member = members.get(name);
    if (isGossip(config)) return member !== undefined || shard !== node.shard.number;
    return member !== undefined && (member.met || !member.live);
  };
  const knowsAll = () => members.everyLive(({ status }) => status !== null) && listed.every(isDiscovered);
  using discovery = new Timeout(clock, DISCOVERY_MS);
  while (!discovery.hasElapsed && !knowsAll()) await firstNotified([members.changes, discovery]);
  return listed.map(({ name }) => name);
}

async function membersOfNeighbor(components: AgreementComponents): Promise<MemberPath[]> {
  const { node, network } = components;
  for (const { name } of node.members.live().filter((member) => network.connected.has(member.name))) {
    try {
      const { members } = await fetchPaths(components, name);
      return members.filter((each) => each.name !== network.self);
    } catch (error) {
      // That neighbor has just left, so ask the next one.
      if (!isFailure(error)) throw error;
    }
  }
  return [];
}
