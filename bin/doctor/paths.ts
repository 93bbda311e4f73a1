import type { Network } from '../../protocols/network.ts';
import { fetchPaths, type MemberPath, type PathList } from '../../protocols/paths/paths.ts';
import { pathHints } from '../../runner/results/watch/path-hints.ts';
import { MAX_DIRECT_PEERS } from '../../src/config/swarm-config.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { isFailure } from '../../src/support/errors.ts';
import type { Clock } from '../../src/system/clock.ts';
import { bad, type Finding, good, unknown } from './finding.ts';

const DIAL_WITHIN_MS = 10_000;

interface Components {
  readonly network: Network;
  readonly clock: Clock;
}

/** Asks `first` and the members that it knows how they are connected, and returns one finding for each pair. */
export async function pathFindings(components: Components, first: PeerName): Promise<Finding[]> {
  const own = await listOf(components, { name: first, addresses: [] });
  if (own === null) return [unknown('connections', 'the peer did not list its connections')];
  if (own.members.length >= MAX_DIRECT_PEERS) return [summaryOf(own)];
  const others = await Promise.all(
    own.members.map(async (each) => ({ ...each, list: await listOf(components, each) })),
  );
  const peers = [{ name: first, shard: own.shard, list: own }, ...others];
  peers.sort((one, other) => (one.shard ?? 0) - (other.shard ?? 0));
  const labelOf = ({ name, shard }: (typeof peers)[number]) => (shard === null ? name.slice(-6) : `shard ${shard}`);
  return peers.flatMap((one, index) =>
    peers.slice(index + 1).map((other) => {
      const check = `${labelOf(one)} to ${labelOf(other)}`;
      if (one.list === null && other.list === null) return unknown(check, 'neither peer can be reached from here');
      const path = pathIn(one.list, other.name) ?? pathIn(other.list, one.name);
      if (path === null) return bad(check, 'not connected', pathHints.none);
      return { ...good(check, path), hint: path === 'relayed' ? pathHints.relayed : null };
    }),
  );
}

function pathIn(list: PathList | null, peer: PeerName): MemberPath['path'] {
  return list?.members.find(({ name }) => name === peer)?.path ?? null;
}

/** In a large swarm, most pairs are not meant to be connected. */
function summaryOf({ members }: PathList): Finding {
  const count = (path: MemberPath['path']) => members.filter((member) => member.path === path).length;
  const found = `the peer has ${count('direct')} direct and ${count('relayed')} relayed connections`;
  return { ...good('connections', found), hint: count('relayed') > 0 ? pathHints.relayed : null };
}

async function listOf(
  components: Components,
  { name, addresses }: Pick<MemberPath, 'name' | 'addresses'>,
): Promise<PathList | null> {
  const { network } = components;
  try {
    if (!network.connected.has(name)) await network.dial(addresses, AbortSignal.timeout(DIAL_WITHIN_MS));
    return await fetchPaths(components, name);
  } catch (error) {
    if (!isFailure(error)) throw error;
    return null;
  }
}
