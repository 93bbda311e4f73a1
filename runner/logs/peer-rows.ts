import type { PeerProcessLog } from './peer-process-log.ts';

/**
 * Which row of the run each process is told in, in the order in which they started. A peer that comes back has its former one, and whoever
 * takes up its shard after its end has it, too; of two that had one shard at a time the later one gets a row that is free.
 */
export function rowsOf(logs: readonly PeerProcessLog[], planned: number): number[] {
  const byName = new Map<string, number>();
  const endsMs = new Map<number, number>();
  const shards = new Set(logs.map(({ shard }) => shard));
  const freeRow = () => {
    let row = 0;
    // A row that another peer's shard names is taken only where there is no other.
    while (endsMs.has(row) || (row < planned && shards.has(row))) row++;
    if (row < planned) return row;
    row = 0;
    while (endsMs.has(row)) row++;
    return row;
  };
  return logs.map(({ peer, shard, index, events }) => {
    const isFree = shard !== null && (endsMs.get(shard) ?? Number.NEGATIVE_INFINITY) < events[0]!.atMs;
    const row = index ?? byName.get(peer) ?? (isFree ? shard : freeRow());
    byName.set(peer, row);
    endsMs.set(row, Math.max(events.at(-1)!.atMs, endsMs.get(row) ?? 0));
    return row;
  });
}
