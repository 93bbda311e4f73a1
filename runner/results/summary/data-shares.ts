import { formatCount, formatList, formatPeer, formatPercent, formatQuantity } from '../../../src/support/format.ts';
import type { PeerSummary } from './summary.ts';
import type { SummaryLine } from './summary-line.ts';

const MAX_LINES = 16;

/** One shard's part of the training data. */
export interface DataShare {
  /** The first peer that has the shard. */
  readonly peer: string;
  readonly samples: number;
  /** Its fraction of the samples of all shards. */
  readonly share: number;
  /** Its classes with their counts, from the most frequent. Empty if one data set is split evenly. */
  readonly classes: string;
}

export function dataSharesOf(peers: readonly PeerSummary[]): DataShare[] {
  const shards = new Map<number, Omit<DataShare, 'share'>>();
  for (const [index, { shard, shardSamples, classCounts = {} }] of peers.entries()) {
    if (shardSamples === undefined || shards.has(shard ?? index)) continue;
    const counts = Object.entries(classCounts).sort(([, a], [, b]) => b - a);
    const classes = formatList(counts.map(([name, count]) => `${name}: ${formatCount(count)}`));
    shards.set(shard ?? index, { peer: formatPeer(index, shard), samples: shardSamples, classes });
  }
  const total = [...shards.values()].reduce((sum, { samples }) => sum + samples, 0);
  return [...shards.values()].map((each) => ({ ...each, share: each.samples / total || 0 }));
}

/** Each peer's share of the data, or one line if the split is even. */
export function dataLines(peers: readonly PeerSummary[]): SummaryLine[] {
  const shares = dataSharesOf(peers);
  if (shares.length < 2) return [];
  const [first] = shares as [DataShare];
  if (shares.every(({ samples, classes }) => Math.abs(samples - first.samples) <= 1 && classes === ''))
    return [['data', `split evenly, with ${formatQuantity(first.samples, 'sample')} per peer`]];
  return shares
    .slice(0, MAX_LINES)
    .map(({ peer, samples, share, classes }) => [
      `data of ${peer}`,
      `${formatQuantity(samples, 'sample')}, ${formatPercent(share)}${classes && ` (${classes})`}`,
    ]);
}
