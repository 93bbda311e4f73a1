import { isIPv6 } from 'node:net';
import { hostAddress } from '../../protocols/transports/libp2p/host-port.ts';
import { FILES, MAX_JOIN_ADDRESSES, type PeerStart, pathFromHome, type ReadyHost } from '../launch/host/protocol.ts';
import type { LaunchedWorkload } from '../launch/launched-workload.ts';
import { splitPort } from './hosts-file.ts';

/** In a larger swarm, the peers find each other through the first one of each host. */
const MAX_JOINED_PEERS = 16;

export interface PlacedHost {
  readonly name: string;
  /** The absolute path of the run's folder there. */
  readonly folder: string;
  readonly shards: readonly number[];
  readonly ready: ReadyHost;
  readonly sshAddresses: readonly string[];
}

/** Returns how a host starts its peers. Each dials every host, because a firewall may let only some be reached. */
export function peerStarts(
  workload: Pick<LaunchedWorkload, 'invocationOf'>,
  own: PlacedHost,
  hosts: readonly PlacedHost[],
  {
    state,
    relays,
    isResumed,
  }: { readonly state: string | null; readonly isResumed: boolean; readonly relays: readonly string[] },
): PeerStart[] {
  const all = hosts.flatMap((host) => host.shards.map((shard, rank) => ({ host, shard, rank })));
  const targets = all
    .filter(({ rank }) => rank === 0 || all.length <= MAX_JOINED_PEERS)
    .flatMap(({ host, shard, rank }) =>
      addressesOf(host, own).map((ip, order) => ({ shard, order, address: hostAddress(ip, host.ready.ports[rank]!) })),
    )
    .sort((a, b) => a.order - b.order);
  return own.shards.map((shard, localRank) => ({
    shard,
    port: own.ready.ports[localRank]!,
    join: targets.flatMap((target) => (target.shard === shard ? [] : target.address)).slice(0, MAX_JOIN_ADDRESSES),
    relays,
    ...workload.invocationOf({
      shard,
      isResumed,
      state: `${pathFromHome(own.ready.home, state ?? `${own.folder}/${FILES.state}`)}/${shard}`,
    }),
  }));
}

/** Hosts may not resolve each other's names. An address that both have, such as Docker's bridge, does not lead to the other. */
function addressesOf(host: PlacedHost, from: PlacedHost): string[] {
  const isUsable = (ip: string) =>
    !from.ready.addresses.includes(ip) && !/^(127\.|::1$)/.test(ip) && (usesIPv6(host) || !isIPv6(ip));
  const own = host.ready.addresses.filter(isUsable);
  const outer = host === from ? [] : host.sshAddresses.filter(isUsable);
  return [...new Set([...outer, ...(own.length > 0 ? own : ['127.0.0.1'])])];
}

function usesIPv6({ name, ready: { addresses } }: PlacedHost): boolean {
  return isIPv6(splitPort(name).destination.split('@').at(-1)!) || (addresses.length > 0 && addresses.every(isIPv6));
}
