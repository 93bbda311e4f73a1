import type { PeerName } from '../../../src/sum/origin.ts';
import type { PeerProcessLog } from './peer-process-log.ts';

/** A peer's log that was excluded from the report, with the reason. */
export interface ExcludedLog {
  readonly log: PeerProcessLog;
  readonly reason: string;
}

/** Explains why a process cannot belong to a run, or returns null if it may. */
export type Mismatch = (log: PeerProcessLog) => string | null;

/**
 * Selects the peers of one run from logs that may mix several runs. Peers are grouped by whether they met, and the
 * largest group is the run (the latest, if tied). Another group is included if it ran at the same time on different
 * shards, because the peers of one run may have failed to connect.
 */
export function peersOfOneRun(
  logs: readonly PeerProcessLog[],
  mismatch: Mismatch,
): { readonly kept: PeerProcessLog[]; readonly excluded: ExcludedLog[] } {
  const excluded: ExcludedLog[] = [];
  const possible = logs.filter((log) => {
    const reason = mismatch(log);
    if (reason !== null) excluded.push({ log, reason });
    return reason === null;
  });
  const [run = [], ...others] = connectedGroups(possible).sort(
    (one, other) => peersIn(other) - peersIn(one) || startMs(other) - startMs(one),
  );
  const kept = [...run];
  for (const group of others) {
    const reason = exclusionReason(kept, group);
    if (reason === null) kept.push(...group);
    else excluded.push(...group.map((log) => ({ log, reason })));
  }
  return { kept, excluded };
}

/** Explains why a group that never met the run's peers is not part of the run, or returns null if it may be. */
function exclusionReason(run: readonly PeerProcessLog[], group: readonly PeerProcessLog[]): string | null {
  const isolated = 'never connected to the other peers';
  if (startMs(run) > endMs(group) || startMs(group) > endMs(run)) return `${isolated} and ran at a different time`;
  const taken = new Set(run.map(({ shard }) => shard));
  return group.some(({ shard }) => taken.has(shard)) ? `${isolated} and used the same shard as one of them` : null;
}

/** Groups peers that met, directly or through others (union-find). All processes of a peer are in one group. */
function connectedGroups(logs: readonly PeerProcessLog[]): PeerProcessLog[][] {
  const leaders = new Map<PeerName, PeerName>();
  const leaderOf = (name: PeerName): PeerName => {
    let leader = name;
    for (let next = leaders.get(leader); next !== undefined; next = leaders.get(leader)) leader = next;
    if (leader !== name) leaders.set(name, leader);
    return leader;
  };
  for (const { peer, events } of logs) {
    for (const event of events) {
      if (event.type !== 'member') continue;
      const one = leaderOf(peer);
      const other = leaderOf(event.member);
      if (one !== other) leaders.set(one, other);
    }
  }
  return [...Map.groupBy(logs, ({ peer }) => leaderOf(peer)).values()];
}

function peersIn(group: readonly PeerProcessLog[]): number {
  return new Set(group.map(({ peer }) => peer)).size;
}

function startMs(group: readonly PeerProcessLog[]): number {
  return group.reduce((least, { events }) => Math.min(least, events[0]!.atMs), Number.POSITIVE_INFINITY);
}

function endMs(group: readonly PeerProcessLog[]): number {
  return group.reduce((most, { events }) => Math.max(most, events.at(-1)!.atMs), Number.NEGATIVE_INFINITY);
}
