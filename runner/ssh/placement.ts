import { isIPv6 } from 'node:net';
import { FILES, type PeerStart, pathFromHome } from './agent/protocol.ts';
import type { FollowedHost } from './followed-host.ts';
import { splitPort } from './hosts-file.ts';
import type { LaunchedWorkload } from './launched-workload.ts';

/** The most that a peer accepts. */
const MAX_JOIN_ADDRESSES = 64;

/** Returns how a host starts its peers. All hosts must be ready. */
export function peerStarts(
  workload: LaunchedWorkload,
  own: FollowedHost,
  hosts: readonly FollowedHost[],
  state: string | null,
): PeerStart[] {
  const host = own.ready!;
  const peers = hosts.flatMap((other) =>
    other.shards.map((shard, rank) => ({
      shard,
      addresses: addressesOf(other, own).map((ip) => multiaddrOf(ip, other.ready!.ports[rank]!)),
    })),
  );
  return own.shards.map((shard, localRank) => {
    const others = peers.filter((peer) => peer.shard !== shard);
    const joining = (joined: typeof peers) =>
      workload.invocationOf({
        shard,
        localRank,
        host,
        state: `${pathFromHome(host.home, state ?? `${own.folder.path}/${FILES.state}`)}/${shard}`,
        listen: ['0.0.0.0', ...(usesIPv6(own) ? ['::'] : [])].map((ip) => multiaddrOf(ip, host.ports[localRank]!)),
        join: joined.flatMap(({ addresses }) => addresses).slice(0, MAX_JOIN_ADDRESSES),
      });
    // If peers began by joining any other, they could form separate swarms.
    return { shard, first: joining(others.filter((peer) => peer.shard === 0)), restart: joining(others) };
  });
}

/** Hosts may not resolve each other's names. An address that both have, such as Docker's bridge, does not lead to the other. */
function addressesOf(host: FollowedHost, from: FollowedHost): string[] {
  const distinct = host.ready!.addresses.filter(
    (ip) => !from.ready!.addresses.includes(ip) && (usesIPv6(host) || !isIPv6(ip)),
  );
  return distinct.length > 0 ? distinct : ['127.0.0.1'];
}

function usesIPv6({ name, ready }: FollowedHost): boolean {
  const { addresses } = ready!;
  return isIPv6(splitPort(name).destination.split('@').at(-1)!) || (addresses.length > 0 && addresses.every(isIPv6));
}

function multiaddrOf(ip: string, port: number): string {
  return `/ip${isIPv6(ip) ? 6 : 4}/${ip}/tcp/${port}`;
}
