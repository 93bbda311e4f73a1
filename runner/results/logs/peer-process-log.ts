import { isDeepStrictEqual } from 'node:util';
import type { PeerEvent } from '../../../peer/events/events.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import type { Log } from './read-log.ts';

/** The events of one process of one peer, in time order, merged from any number of files. */
export interface PeerProcessLog {
  readonly peer: PeerName;
  /** The files that contributed at least one event not found in an earlier file. */
  readonly files: ReadonlySet<string>;
  /** Null if the start of the log is missing. */
  readonly shard: number | null;
  /** The peer's position in the run. Only a run's `events.jsonl` records it. */
  readonly index: number | null;
  readonly events: readonly PeerEvent[];
}

interface Line {
  readonly event: PeerEvent;
  readonly index: number | null;
  readonly file: string;
}

/** Splits logs by peer and process, dropping duplicate events. Each `listening` event starts a new process. */
export function peerProcessLogs(logs: readonly Log[]): PeerProcessLog[] {
  const distinct: Line[] = [];
  const known = new Map<string, PeerEvent[]>();
  for (const { file, events } of logs) {
    for (const { event, index } of events) {
      const { peer, type, atMs } = event;
      const key = `${atMs} ${type} ${peer}`;
      const alike = known.getOrInsert(key, []);
      if (alike.some((other) => isDeepStrictEqual(other, event))) continue;
      alike.push(event);
      distinct.push({ event, index, file });
    }
  }
  return [...Map.groupBy(distinct, ({ event }) => event.peer)].flatMap(([peer, lines]) => {
    lines.sort((one, other) => one.event.atMs - other.event.atMs);
    return cutAtStarts(lines).map((part) => processLog(peer, part));
  });
}

function cutAtStarts(lines: readonly Line[]): Line[][] {
  const parts: Line[][] = [];
  for (const line of lines) {
    if (line.event.type === 'listening' || parts.length === 0) parts.push([]);
    parts.at(-1)!.push(line);
  }
  return parts;
}

function processLog(peer: PeerName, lines: readonly Line[]): PeerProcessLog {
  const [{ index }] = lines as [Line, ...Line[]];
  return {
    peer,
    files: new Set(lines.map(({ file }) => file)),
    shard: shardIn(lines),
    index,
    events: lines.map((line) => line.event),
  };
}

/** The shard is in the `listening` event, or in the `ready` event if the peer negotiated it with the swarm. */
function shardIn(lines: readonly Line[]): number | null {
  for (const { event } of lines) {
    if ((event.type === 'listening' || event.type === 'ready') && event.shard !== null) return event.shard;
  }
  return null;
}

/** Returns the first event of a process, unless the beginning of its log is missing. */
export function listeningOf({ events }: PeerProcessLog): Extract<PeerEvent, { type: 'listening' }> | undefined {
  return events.find((event) => event.type === 'listening');
}
