import { resolve } from 'node:path';

/** Returns the state folder of each peer in a process. See `PeersOptions`. */
export function stateFoldersOf(state: string | null, shards: readonly (number | null)[]): string[] {
  if (state === null) return [];
  return shards.length === 1 ? [state] : shards.map((shard) => resolve(state, `${shard}`));
}
