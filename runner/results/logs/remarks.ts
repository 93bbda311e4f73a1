import type { PeerName } from '../../../src/sum/origin.ts';
import { formatCount, formatList, formatPeer, formatSeconds } from '../../../src/support/format.ts';
import type { PeerMetrics, RunMetrics } from '../../events/run-metrics.ts';
import type { ExcludedLog } from './one-run.ts';
import type { PeerProcessLog } from './peer-process-log.ts';
import type { Log } from './read-log.ts';

/** A note for the reader of a report. It concerns `files`, or the whole run if `files` is null. */
export interface Remark {
  readonly files: string | null;
  readonly text: string;
}

export function remarkText({ files, text }: Remark): string {
  return files === null ? text : `${files}: ${text}`;
}

/** Smaller clock offsets are not reported. */
const MIN_REPORTED_LEAD_MS = 1_000;

/** Notes about empty, duplicate or damaged log files. */
export function fileRemarks(logs: readonly Log[], processes: readonly PeerProcessLog[]): Remark[] {
  const contributing = new Set(processes.flatMap(({ files }) => [...files]));
  return logs.flatMap(({ file, events, foreignLines, isCut }) => {
    const texts: string[] = [];
    if (events.length === 0) texts.push('contains no peer events');
    else if (!contributing.has(file)) texts.push('only repeats events from the other files, which are counted once');
    if (events.length > 0 && foreignLines === 1) texts.push('skipped 1 line that is not a peer event');
    if (events.length > 0 && foreignLines > 1)
      texts.push(`skipped ${formatCount(foreignLines)} lines that are not peer events`);
    if (isCut) texts.push('contains a truncated event');
    return texts.map((text) => ({ files: file, text }));
  });
}

/** Notes about peers from other runs: one note per file and reason. */
export function exclusionRemarks(excluded: readonly ExcludedLog[]): Remark[] {
  const filesOf = ({ log }: ExcludedLog) => [...log.files].join(', ');
  const groups = Map.groupBy(excluded, (each) => JSON.stringify([filesOf(each), each.reason]));
  return [...groups.values()].map((group) => {
    const { size } = new Set(group.map(({ log }) => log.peer));
    const peers = size === 1 ? 'a peer' : `${formatCount(size)} peers`;
    return { files: filesOf(group[0]!), text: `ignored ${peers} that ${group[0]!.reason}` };
  });
}

/** Notes about clock offsets, missing logs and duplicate shards. */
export function runRemarks({ peers }: RunMetrics, leads: ReadonlyMap<PeerName, number>): Remark[] {
  const texts = [...clockRemarks(peers, leads), ...missingRemarks(peers), ...sharedShardRemarks(peers)];
  return texts.map((text) => ({ files: null, text }));
}

function clockRemarks(peers: readonly PeerMetrics[], leads: ReadonlyMap<PeerName, number>): string[] {
  const off = peers.flatMap(({ index, shard, name }) => {
    const leadMs = (name === null ? null : leads.get(name)) ?? 0;
    if (Math.abs(leadMs) < MIN_REPORTED_LEAD_MS) return [];
    const by = formatSeconds(Math.abs(leadMs) / 1000);
    return [`${formatPeer(index, shard)} was ${by} ${leadMs > 0 ? 'ahead' : 'behind'}`];
  });
  if (off.length === 0) return [];
  return [`clocks differ: ${formatList(off)}; timestamps were corrected, and unreliable staleness values were omitted`];
}

function missingRemarks(peers: readonly PeerMetrics[]): string[] {
  const missing = peers.filter(({ name }) => name === null).map(({ index }) => formatPeer(index, null));
  return missing.length === 0 ? [] : [`no log was found for ${formatList(missing)}`];
}

function sharedShardRemarks(peers: readonly PeerMetrics[]): string[] {
  return [...Map.groupBy(peers, ({ shard }) => shard)].flatMap(([shard, group]) => {
    if (shard === null || group.length === 1) return [];
    const names = formatList(group.map(({ index }) => formatPeer(index, null)));
    return `${names} trained on the same shard (${shard}), so some data went unused`;
  });
}
