import type { MetricName } from '../../../src/config/metrics.ts';
import { formatBytes, formatScore } from '../../../src/support/format.ts';
import { formatLogged } from './logged-values.ts';
import type { PeerSummary } from './summary.ts';

/** The files of equally compressed replicas differ in size by less than this factor. */
const SAME_SIZE = 1.1;
const MAX_LINES = 16;

/** Each peer's final score and file size, if the peers have compressed their replicas differently. */
export function replicaLines(peers: readonly PeerSummary[], metric: MetricName): [string, string][] {
  const hasFile = ({ ending, replicaBytes }: PeerSummary) => ending === 'finished' && Boolean(replicaBytes);
  const sizes = peers.filter(hasFile).map(({ replicaBytes }) => replicaBytes!);
  if (Math.max(...sizes) < SAME_SIZE * Math.min(...sizes)) return [];
  return linesOf(peers, (peer) =>
    hasFile(peer) ? `${metric} ${formatScore(peer[metric], metric)}, ${formatBytes(peer.replicaBytes)}` : '',
  );
}

/** The same for own loops. Only what they have logged and saved after `finish` describes their final models. */
export function ownLoopReplicaLines(peers: readonly PeerSummary[]): [string, string][] {
  return linesOf(peers, ({ finalScores = {}, replicaBytes }) => replicaText(finalScores, replicaBytes));
}

export function replicaText(scores: Readonly<Record<string, number>>, fileBytes: number | null): string {
  const values = Object.entries(scores).map(([name, score]) => `${name} ${formatLogged(score)}`);
  return [...values, ...(fileBytes ? [formatBytes(fileBytes)] : [])].join(', ');
}

function linesOf(peers: readonly PeerSummary[], describe: (peer: PeerSummary) => string): [string, string][] {
  const lines = peers.map((peer, index): [string, string] => [`replica ${peer.shard ?? index}`, describe(peer)]);
  return lines.filter(([, text]) => text !== '').slice(0, MAX_LINES);
}
