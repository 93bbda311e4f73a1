import type { StoredState } from './stored-states.ts';

export interface Assignment {
  /** The host of each shard. */
  readonly hosts: readonly string[];
  /** The states that are not on the hosts of their shards yet. */
  readonly moves: readonly StoredState[];
  /** The shards that have no checkpoint anywhere. */
  readonly lacking: readonly number[];
}

/**
 * Gives each shard to a host that has its latest checkpoint, as far as the slots allow.
 *
 * @param slots One host per peer, in the order of the host file.
 * @param earlier The host of each shard in the launch that is resumed. Its checkpoint is the latest, whatever the clocks say.
 */
export function assignShards(
  slots: readonly string[],
  states: readonly StoredState[],
  earlier: readonly string[],
): Assignment {
  const hostOf = ({ folder }: StoredState) => folder.host.name;
  const shards = slots.map((_, shard) => {
    const own = states.filter((state) => state.shard === shard).sort((one, other) => other.savedAt - one.savedAt);
    const latest = own.find((state) => hostOf(state) === earlier[shard]) ?? own[0];
    // Hosts that share a file system see the same folder.
    const same = own.filter(
      ({ savedAt, folder }) => savedAt === latest!.savedAt && folder.path === latest!.folder.path,
    );
    return { latest, holders: same.filter(({ isUsable }) => isUsable).map(hostOf) };
  });
  const free = [...slots];
  const hosts: (string | undefined)[] = slots.map(() => undefined);
  const preferences = [
    (shard: number) => shards[shard]!.holders.filter((host) => host === slots[shard]),
    (shard: number) => shards[shard]!.holders,
    (shard: number) => [earlier[shard], slots[shard]],
    () => free,
  ];
  for (const preferredBy of preferences) {
    for (const shard of slots.keys()) {
      if (hosts[shard] !== undefined) continue;
      hosts[shard] = preferredBy(shard).find((host) => host !== undefined && free.includes(host));
      if (hosts[shard] !== undefined) free.splice(free.indexOf(hosts[shard]), 1);
    }
  }
  return {
    hosts: hosts as string[],
    moves: shards.flatMap(({ latest, holders }, shard) => (latest && !holders.includes(hosts[shard]!) ? latest : [])),
    lacking: shards.flatMap(({ latest }, shard) => (latest === undefined ? shard : [])),
  };
}
