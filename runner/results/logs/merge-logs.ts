import type { PeerEvent } from '../../../peer/events/events.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import { configError, type MurmurError } from '../../../src/support/errors.ts';
import type { RunMetrics } from '../../events/run-metrics.ts';
import { clockLeads, setClocks } from './clocks.ts';
import type { FileSample } from './event-sample.ts';
import { EventSample } from './event-sample.ts';
import type { PeerProcessLog } from './peer-process-log.ts';
import { type Log, type RunnerLine, readLog } from './read-log.ts';

/** The maximum delay between two peers' log entries for the same meeting, by direct handshake and by gossip. */
const HANDSHAKE_MS = 5_000;
const GOSSIP_DELAY_MS = 60_000;

/** The events of one run's peers, in time order and on one clock. */
export interface MergedLogs {
  /** `index` is the peer's row in the report. */
  readonly events: readonly ({ readonly index: number } & PeerEvent)[];
  /** The number of rows, which is at least the planned number of peers. */
  readonly rows: number;
  /** How far each peer's clock was ahead. */
  readonly leads: ReadonlyMap<PeerName, number>;
}

/** Reads each file once. Throws CONFIG_INVALID. */
export async function readLogs(files: readonly string[], sample = new EventSample()): Promise<Log[]> {
  const read: [Omit<Log, 'events'>, FileSample][] = [];
  for (const file of new Set(files)) {
    const events = sample.openFile();
    try {
      read.push([await readLog(file, events), events]);
    } catch (error) {
      throw unusableLog(file, `cannot be read (${(error as NodeJS.ErrnoException).code})`);
    }
  }
  return read.map(([log, sampled]) => ({ ...log, events: sampled.events() }));
}

/** @param mayGossip whether peers may have learned of each other by gossip, which takes longer than a handshake */
export function mergeLogs(logs: readonly PeerProcessLog[], plannedPeers: number, mayGossip: boolean): MergedLogs {
  // Events from a run's folder already share one clock and need no correction.
  const byOwnClocks = logs.filter(({ index }) => index === null);
  const leads = clockLeads(byOwnClocks, mayGossip ? GOSSIP_DELAY_MS : HANDSHAKE_MS);
  const processes = setClocks(logs, leads).sort((one, other) => one.events[0]!.atMs - other.events[0]!.atMs);
  const rows = rowsOf(processes, plannedPeers);
  const events = processes
    .flatMap(({ events }, which) => events.map((event) => ({ index: rows[which]!, ...event })))
    .sort((one, other) => one.atMs - other.atMs);
  return { events, rows: Math.max(plannedPeers, ...rows.map((row) => row + 1)), leads };
}

/** Records the peers' exits. Once any peer has finished, peers without a final report count as exited. */
export function noteExits(metrics: RunMetrics, runnerLines: readonly RunnerLine[], { leads }: MergedLogs): void {
  for (const line of runnerLines) {
    if (line.type !== 'peer-exited' || line.index >= metrics.peers.length) continue;
    // An exit before the start of the peer's latest process belongs to an earlier one.
    const { listeningAtMs, name } = metrics.peers[line.index]!;
    if (line.atMs >= (listeningAtMs ?? 0) + (leads.get(name ?? '') ?? 0)) metrics.exited(line.index, line);
  }
  const isOver = metrics.peers.some(({ report }) => report !== null);
  for (const { index, name, report, exit } of metrics.peers) {
    if (isOver && name !== null && report === null && exit === null)
      metrics.exited(index, { code: null, signal: null });
  }
}

export function unusableLog(file: string, problem: string): MurmurError {
  const hint =
    "pass the output of murmur peer --json with the same run's manifest, or the event logs of your own training loop without --run";
  return configError(file, problem, hint);
}

/**
 * Assigns each process to a row of the report. `logs` must be sorted by start time. A restarted peer keeps its row, and
 * a peer that takes over a stopped peer's shard inherits that row. If two peers use one shard at the same time, the
 * later one gets a free row.
 */
function rowsOf(logs: readonly PeerProcessLog[], planned: number): number[] {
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
