import type { PeerName } from '../../src/sum/origin.ts';
import { formatCount, formatSeconds, listed, peerText } from '../../src/support/format.ts';
import type { PeerMetrics, RunMetrics } from '../sinks/run-metrics.ts';
import type { LeftOut } from './one-run.ts';
import type { PeerProcessLog } from './peer-process-log.ts';
import type { Log } from './read-log.ts';

/** What a reader must know: of some files or, where these are null, of the run. */
export interface Remark {
  readonly files: string | null;
  readonly text: string;
}

export function remarkText({ files, text }: Remark): string {
  return files === null ? text : `${files}: ${text}`;
}

/** Clocks that differ by less are nobody's concern. */
const TOLD_LEAD_MS = 1_000;

/** Files that are not as they should be. */
export function fileRemarks(logs: readonly Log[], told: readonly PeerProcessLog[]): Remark[] {
  const telling = new Set(told.flatMap(({ files }) => [...files]));
  return logs.flatMap(({ file, events, foreignLines, isCut }) => {
    const texts: string[] = [];
    if (events.length === 0) texts.push('has no events of a peer');
    else if (!telling.has(file)) texts.push('tells nothing that the other files do not, and counts once');
    if (events.length > 0 && foreignLines === 1) texts.push('1 line is no event of a peer');
    if (events.length > 0 && foreignLines > 1) texts.push(`${formatCount(foreignLines)} lines are no events of a peer`);
    if (isCut) texts.push('an event in it is cut short');
    return texts.map((text) => ({ files: file, text }));
  });
}

/** One for each file and reason, however many peers it is about. */
export function leftOutRemarks(leftOut: readonly LeftOut[]): Remark[] {
  const counts = new Map<string, { readonly files: string; readonly reason: string; readonly peers: Set<PeerName> }>();
  for (const { log, reason } of leftOut) {
    const files = [...log.files].join(', ');
    const key = JSON.stringify([files, reason]);
    const count = counts.get(key) ?? { files, reason, peers: new Set() };
    counts.set(key, count);
    count.peers.add(log.peer);
  }
  return [...counts.values()].map(({ files, reason, peers: { size } }) => ({
    files,
    text: `${size === 1 ? 'a peer' : `${formatCount(size)} peers`} of another run left out: ${reason}`,
  }));
}

/** What is odd about the run itself. */
export function runRemarks({ peers }: RunMetrics, leads: ReadonlyMap<PeerName, number>): Remark[] {
  const texts = [...clockRemarks(peers, leads), ...missingRemarks(peers), ...sharedShardRemarks(peers)];
  return texts.map((text) => ({ files: null, text }));
}

/** Whose clock was how far off, and what that does to the report. */
function clockRemarks(peers: readonly PeerMetrics[], leads: ReadonlyMap<PeerName, number>): string[] {
  const off = peers.flatMap(({ index, shard, name }) => {
    const leadMs = (name === null ? null : leads.get(name)) ?? 0;
    if (Math.abs(leadMs) < TOLD_LEAD_MS) return [];
    const by = formatSeconds(Math.abs(leadMs) / 1000);
    return [`${peerText(index, shard)} was ${by} ${leadMs > 0 ? 'ahead' : 'behind'}`];
  });
  if (off.length === 0) return [];
  return [`clocks differ: ${listed(off)}; times are corrected, and ages of updates left out where they cannot be`];
}

function missingRemarks(peers: readonly PeerMetrics[]): string[] {
  const missing = peers.filter(({ name }) => name === null).map(({ index }) => peerText(index, null));
  return missing.length === 0 ? [] : [`there is no log of ${listed(missing)}`];
}

function sharedShardRemarks(peers: readonly PeerMetrics[]): string[] {
  const byShard = new Map<number, string[]>();
  for (const { index, shard } of peers) {
    if (shard !== null) byShard.set(shard, [...(byShard.get(shard) ?? []), peerText(index, null)]);
  }
  return [...byShard]
    .filter(([, names]) => names.length > 1)
    .map(([shard, names]) => `${listed(names)} had the same shard, ${shard}: other data was left unseen`);
}
