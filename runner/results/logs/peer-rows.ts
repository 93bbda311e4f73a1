import type { PeerProcessLog } from './peer-process-log.ts';

/**
 * Assigns each process to a row of the report. `logs` must be sorted by start time. A restarted peer keeps its row, and
 * a peer that takes over a stopped peer's shard inherits that row. If two peers use one shard at the same time, the
 * later one gets a free row.
 */
export function rowsOf(logs: readonly PeerProcessLog[], planned: number): number[] {
  const byName = new Map<string, number>();
  const endsMs = new Map<number, number>();
  const shards = new Set(logs.map(({ shard }) => shard));
  const freeRow = () => {
    let row = 0;
    // Avoid rows that match another peer's shard.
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
