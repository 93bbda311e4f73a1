import { basename, join } from 'node:path';
import { type MetricName, reaches } from '../../../src/config/metrics.ts';
import {
  formatBytes,
  formatCount,
  formatList,
  formatPeer,
  formatPercent,
  formatScore,
  formatSeconds,
} from '../../../src/support/format.ts';
import { REPRODUCIBLE_BACKEND } from '../../../trainer/compute/compute.ts';
import type { ProcessEnd } from '../../events/run-metrics.ts';
import { replicaLines } from '../../trainer/results/replica-lines.ts';
import { dataLines } from './data-shares.ts';
import type { PeerEnding } from './endings.ts';
import { type PeerSummary, representativePeers, type Spread, type Summary } from './summary.ts';
import type { SummaryLine } from './summary-line.ts';
import { warningLines } from './warning-lines.ts';

/** Where the output files of a run are. */
export interface OutputPaths {
  /** The folder that holds the peers' model files. By default, the path that the peer reported is shown. */
  readonly modelFolder?: string | undefined;
  readonly reportFile?: string | undefined;
}

/** The summary that is printed after a run: its warnings, the main results, and the details. */
export function finalLines(summary: Summary, control: Summary | null, paths: OutputPaths = {}): SummaryLine[] {
  const warnings = warningLines(summary.warningMessages);
  return [...warnings, ...resultLines(summary, paths), ...detailLines(summary, control), ...dataLines(summary.peers)];
}

/** The main results of a run: score, time, bytes and output files. */
export function resultLines(summary: Summary, { modelFolder, reportFile }: OutputPaths): SummaryLine[] {
  const { metric } = summary.target;
  const lines: SummaryLine[] = [[`final ${metric}`, scoreText(summary.finalScore, metric)]];
  if (summary.finalMeanAbsoluteError !== null) {
    const error = formatScore(summary.finalMeanAbsoluteError.median, 'error');
    lines.push(['mean absolute error', `${error} in the units of the target column`]);
  }
  lines.push(...replicaLines(summary.peers, metric), ...targetLines(summary), ['bytes sent', bytesText(summary.bytes)]);
  if (summary.relayedShare)
    lines.push(['relayed', `${formatPercent(summary.relayedShare)} of the updates came through another peer`]);
  if (summary.backend !== null) lines.push(['backend', backendText(summary)]);
  const model = modelText(summary.peers, modelFolder);
  if (model !== null) lines.push(['model', model]);
  lines.push(...cutOffLines(summary.peers));
  const unfinished = summary.peers.flatMap(({ isCompressed, shard }, index) =>
    isCompressed === false ? formatPeer(index, shard) : [],
  );
  if (unfinished.length > 0) lines.push(['compression', `UNFINISHED on ${formatList(unfinished)}`]);
  if (reportFile !== undefined) lines.push(['report', reportFile]);
  return lines;
}

/**
 * Comparisons, peers that stopped early, and consistency checks.
 *
 * @param control the same swarm trained without any exchange, if that was run
 */
export function detailLines(summary: Summary, control: Summary | null): SummaryLine[] {
  const lines: SummaryLine[] = [];
  if (summary.converged) lines.push(['samples to target', formatCount(summary.samplesToTarget)]);
  if (control !== null) {
    const score = scoreText(control.finalScore, summary.target.metric);
    lines.push(['each peer alone', `${score}, trained on its own shard without exchange`]);
  }
  return [...lines, ...exchangeLines(summary)];
}

type ExchangeSummary = Pick<Summary, 'bytes' | 'peers' | 'vectorsEqual' | 'fingerprintsEqual'>;

/** The savings of compression, peers that stopped early, and consistency checks. */
export function exchangeLines(summary: ExchangeSummary): SummaryLine[] {
  const lines: SummaryLine[] = [];
  const { ringEquivalent, wireSent } = summary.bytes;
  if (ringEquivalent !== null && ringEquivalent > 0 && wireSent > 0) {
    const ring = `${formatBytes(ringEquivalent)} with the ring all-reduce of DDP`;
    lines.push(['uncompressed', `${ring} (${formatRatio(ringEquivalent / wireSent)} times as much)`]);
  }
  return [...lines, ...earlyExitLines(summary), ...consistencyLines(summary)];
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

function targetLines(summary: Summary): SummaryLine[] {
  const { target, converged, mode, timeToTargetSeconds, timeToDenseTargetSeconds } = summary;
  if (target.value === null) return [];
  const value = formatScore(target.value, target.metric);
  const goal = target.metric === 'accuracy' ? `${value} accuracy` : `${target.metric} ${value}`;
  const timeText = (seconds: number | null) =>
    `${formatSeconds(seconds)}${mode === 'simulated' ? ' of virtual time' : ''} to ${goal}`;
  const lines: SummaryLine[] = [
    converged
      ? ['time to target', timeText(timeToTargetSeconds)]
      : ['target', `${goal} not reached${missingReplicasText(summary)}`],
  ];
  if (timeToDenseTargetSeconds !== undefined) lines.push(['before compression', timeText(timeToDenseTargetSeconds)]);
  return lines;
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

export function cutOffLines(peers: readonly PeerSummary[]): SummaryLine[] {
  const names = peers.flatMap(({ cutOff, shard }, index) => (cutOff ? formatPeer(index, shard) : []));
  if (names.length === 0) return [];
  const models = names.length === 1 ? 'its model is' : 'their models are';
  return [['cut off', `${formatList(names)} ended without the majority in reach, so ${models} not a shared result`]];
}

export function bytesText({ sentToTarget, wireSent }: Summary['bytes']): string {
  const total = `${formatBytes(wireSent)} by all peers`;
  return sentToTarget === null ? total : `${total} (${formatBytes(sentToTarget)} to reach the target)`;
}

/** The path and size of one model file, preferably of a peer that finished with the majority. Null if no peer saved one. */
function modelText(peers: readonly PeerSummary[], folder: string | undefined): string | null {
  const [peer] = representativePeers(peers.filter(({ file }) => file !== null));
  if (peer?.file == null) return null;
  const path = folder === undefined ? peer.file : join(folder, basename(peer.file));
  return peer.replicaBytes === null ? path : `${path} (${formatBytes(peer.replicaBytes)})`;
}

function earlyExitLines({ peers, vectorsEqual }: ExchangeSummary): SummaryLine[] {
  const lines: SummaryLine[] = [];
  const lost = listPeers(peers, 'lost', ({ exit }) => exitText(exit));
  if (lost !== null) lines.push(['lost', lost]);
  const most = Math.max(...peers.map(({ updates }) => updates ?? 0));
  const left = listPeers(peers, 'left', ({ updates }) =>
    vectorsEqual === null ? null : `with ${formatCount(updates)} of ${formatCount(most)} updates`,
  );
  if (left !== null) lines.push(['left early', left]);
  return lines;
}

/** Whether the peers applied the same updates (version vectors) and computed the same weights (fingerprints). */
function consistencyLines({ peers, vectorsEqual, fingerprintsEqual }: ExchangeSummary): SummaryLine[] {
  if (vectorsEqual === null) return [];
  const finished = peers.filter(({ ending }) => ending === 'finished').length;
  if (finished === 0 && fingerprintsEqual)
    return [['shared weights', 'not compared, because no peer finished the run']];
  const equal = finished === peers.length ? 'equal on all peers' : `equal on the ${finished} that stayed to the end`;
  const different = 'DIFFERENT between peers';
  const equalWeights = vectorsEqual ? equal : 'equal on peers that applied the same updates';
  return [
    ['applied updates', vectorsEqual ? equal : different],
    ['shared weights', fingerprintsEqual ? equalWeights : different],
  ];
}

/** Lists the peers with the given ending, each followed by its description. Null if there are none. */
function listPeers(
  peers: readonly PeerSummary[],
  ending: PeerEnding,
  describe: (peer: PeerSummary) => string | null,
): string | null {
  const texts = peers.flatMap((peer, index) => {
    if (peer.ending !== ending) return [];
    const name = formatPeer(index, peer.shard);
    const description = describe(peer);
    return [description === null ? name : `${name} ${description}`];
  });
  return texts.length === 0 ? null : formatList(texts);
}

export function exitText(exit: ProcessEnd | null): string {
  if (exit?.signal) return `killed by ${exit.signal}`;
  return exit?.code == null ? 'without a final report' : `exited with status ${exit.code}`;
}

/** Formats a ratio as a whole number, or with two significant digits if it is below 10. */
function formatRatio(ratio: number): string {
  return ratio < 10 ? ratio.toPrecision(2) : formatCount(ratio);
}
