import { basename, join } from 'node:path';
import { dataLines } from '../../runner/results/summary/data-shares.ts';
import type { PeerSummary, Spread } from '../../runner/results/summary/summary.ts';
import { representativePeers } from '../../runner/results/summary/summary.ts';
import type { SummaryLine } from '../../runner/results/summary/summary-line.ts';
import type { OwnLines } from '../../runner/results/workload.ts';
import { type MetricName, reaches } from '../../src/config/metrics.ts';
import { formatBytes, formatList, formatPeer, formatScore, formatSeconds } from '../../src/support/format.ts';
import { REPRODUCIBLE_BACKEND } from '../compute/compute.ts';
import { replicaLines } from './replica-lines.ts';
import type { Summary } from './trainer-summary.ts';

const VIRTUAL = ' of virtual time';

/** What a summary of the trainer is shown with. */
export interface TrainerExtras {
  /** The same swarm trained without any exchange, if that was run. */
  readonly control?: Summary | null;
  /** The folder that holds the peers' model files. By default, the path that a peer reported is shown. */
  readonly modelFolder?: string | undefined;
}

export function trainerLines(summary: Summary, { control = null, modelFolder }: TrainerExtras): OwnLines {
  const { metric } = summary.target;
  const scores: SummaryLine[] = [[`final ${metric}`, scoreText(summary.finalScore, metric)]];
  if (summary.finalMeanAbsoluteError !== null) {
    const error = formatScore(summary.finalMeanAbsoluteError.median, 'error');
    scores.push(['mean absolute error', `${error} in the units of the target column`]);
  }
  const details = dataLines(summary.peers);
  if (control !== null)
    details.unshift([
      'each peer alone',
      `${scoreText(control.finalScore, metric)}, trained on its own shard without exchange`,
    ]);
  return {
    scores: [...scores, ...replicaLines(summary.peers, metric)],
    target: targetOf(summary),
    timeSuffix: summary.mode === 'simulated' ? VIRTUAL : '',
    outputs: outputLines(summary, modelFolder),
    details,
  };
}

function targetOf(summary: Summary): OwnLines['target'] {
  const { target, mode, timeToDenseTargetSeconds: denseSeconds } = summary;
  if (target.value === null) return null;
  const value = formatScore(target.value, target.metric);
  const goal = target.metric === 'accuracy' ? `${value} accuracy` : `${target.metric} ${value}`;
  const dense = `${formatSeconds(denseSeconds ?? null)}${mode === 'simulated' ? VIRTUAL : ''} to ${goal}`;
  return {
    goal,
    missedBy: missingReplicasText(summary),
    milestones: denseSeconds === undefined ? [] : [['before compression', dense]],
  };
}

function outputLines(summary: Summary, modelFolder: string | undefined): SummaryLine[] {
  const lines: SummaryLine[] = summary.backend === null ? [] : [['backend', backendText(summary)]];
  const model = modelText(summary.peers, modelFolder);
  if (model !== null) lines.push(['model', model]);
  const unfinished = summary.peers.flatMap(({ isCompressed, shard }, index) =>
    isCompressed === false ? formatPeer(index, shard) : [],
  );
  if (unfinished.length > 0) lines.push(['compression', `UNFINISHED on ${formatList(unfinished)}`]);
  return lines;
}

function backendText({ backend, mode }: Summary): string {
  const isDefault = mode === 'simulated' && backend === REPRODUCIBLE_BACKEND;
  return `${backend}${isDefault ? ", the simulator's default, which gives the same bits on every machine" : ''}`;
}

function scoreText(spread: Spread | null, metric: MetricName): string {
  if (spread === null) return 'unknown';
  const median = formatScore(spread.median, metric);
  const min = formatScore(spread.min, metric);
  const max = formatScore(spread.max, metric);
  return min === max ? median : `${median} (median; ${min} to ${max})`;
}

/** Names the compressed replicas that have missed the target. */
function missingReplicasText({ peers, target }: Summary): string {
  const missing = representativePeers(peers).flatMap((peer) => {
    const { replica, shard, ending, [target.metric]: score } = peer;
    if (replica === undefined || ending !== 'finished' || score === null) return [];
    if (reaches({ loss: score, [target.metric]: score }, target)) return [];
    return `${formatPeer(peers.indexOf(peer), shard)} (${replica}: ${formatScore(score, target.metric)})`;
  });
  return missing.length === 0 ? '' : ` by ${formatList(missing)}`;
}

/** The path and size of one model file, preferably of a peer that finished with the majority. Null if no peer saved one. */
function modelText(peers: readonly PeerSummary[], folder: string | undefined): string | null {
  const [peer] = representativePeers(peers.filter(({ file }) => file !== null));
  if (peer?.file == null) return null;
  const path = folder === undefined ? peer.file : join(folder, basename(peer.file));
  return peer.replicaBytes === null ? path : `${path} (${formatBytes(peer.replicaBytes)})`;
}
