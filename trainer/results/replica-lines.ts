import { type PeerSummary, spread } from '../../runner/results/summary/summary.ts';
import type { MetricName } from '../../src/config/metrics.ts';
import { formatBytes, formatScore } from '../../src/support/format.ts';

/** The files of equally compressed replicas differ in size by less than this factor. */
const SAME_SIZE = 1.1;
const MAX_LINES = 16;

/** One line for each kind of replica, with the medians of its peers. Empty if all peers have the same kind. */
export function replicaLines(peers: readonly PeerSummary[], metric: MetricName): [string, string][] {
  const kinds: PeerSummary[][] = [];
  for (const peer of peers.filter(({ ending, replicaBytes }) => ending === 'finished' && replicaBytes)) {
    const kind = kinds.find(([first]) => areAlike(first!, peer));
    if (kind) kind.push(peer);
    else kinds.push([peer]);
  }
  if (kinds.length < 2) return [];
  return kinds.slice(0, MAX_LINES).map((kind) => {
    const [first] = kind as [PeerSummary];
    const median = (key: MetricName | 'replicaBytes' | 'bytesSent') =>
      spread(kind.flatMap((peer) => peer[key] ?? []))?.median ?? null;
    const score = `${metric} ${formatScore(median(metric), metric)}`;
    const sizes = `file ${formatBytes(median('replicaBytes'))}, sent ${formatBytes(median('bytesSent'))}`;
    const others = kind.length > 1 ? `; median of ${kind.length} peers` : '';
    return [
      `replica ${first.shard ?? peers.indexOf(first)}`,
      `${score}, ${sizes} (${first.replica ?? 'dense'}${others})`,
    ];
  });
}

function areAlike(a: PeerSummary, b: PeerSummary): boolean {
  const ratio = a.replicaBytes! / b.replicaBytes!;
  return a.replica === b.replica && ratio < SAME_SIZE && 1 / ratio < SAME_SIZE;
}
