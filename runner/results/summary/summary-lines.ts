import { describeMissing } from '../../../peer/membership/shard-coverage.ts';
import {
  formatBytes,
  formatCount,
  formatList,
  formatPeer,
  formatPercent,
  formatQuantity,
  formatSeconds,
} from '../../../src/support/format.ts';
import type { ProcessEnd } from '../../events/run-metrics.ts';
import type { Workload } from '../workload.ts';
import type { PeerEnding } from './endings.ts';
import { type PeerSummary, type RunSummary, representativePeers } from './summary.ts';
import type { SummaryLine } from './summary-line.ts';
import { warningLines } from './warning-lines.ts';

/** A summary with the workload that it describes. */
interface SummarizedRun {
  readonly workload: Workload;
  readonly summary: RunSummary;
}

/** The summary that is printed after a run: its warnings, the main results, and the details. */
export function finalLines(run: SummarizedRun, reportFile: string): SummaryLine[] {
  return [
    ...warningLines(run.summary.warningMessages),
    ...resultLines(run),
    ['report', reportFile],
    ...detailLines(run),
  ];
}

/** The main results of a run: scores, time, bytes and output files. */
export function resultLines(run: SummarizedRun): SummaryLine[] {
  const { summary } = run;
  const { scores, outputs } = run.workload.linesOf(summary);
  return [
    ...scores,
    ...timeLines(run),
    ...trafficLines(summary),
    ...outputs,
    ...cutOffLines(summary.peers),
    ...missingLines(summary.peers),
  ];
}

/** The time to target, and the times that it excludes. */
export function timeLines({ workload, summary }: SummarizedRun): SummaryLine[] {
  const { target, timeSuffix } = workload.linesOf(summary);
  const { converged, timeToTargetSeconds, trainingSeconds, trainingSamples, startupSeconds, pausesSeconds } = summary;
  const lines: SummaryLine[] = [];
  if (target !== null) {
    const { goal, missedBy, milestones } = target;
    if (!converged) lines.push(['target', `${goal} not reached${missedBy}`]);
    else if (timeToTargetSeconds === null) lines.push(['time to target', `unknown, but ${goal} was reached`]);
    else lines.push(['time to target', `${formatSeconds(timeToTargetSeconds)}${timeSuffix} to ${goal}`]);
    lines.push(...milestones);
  }
  if (trainingSeconds !== null) {
    const work = `${formatQuantity(trainingSamples, workload.unit.slice(0, -1))} of ${loggedPeersText(summary)}`;
    const scope = summary.lacksEarlierLogs ? ', in these logs' : '';
    lines.push(['training time', `${formatSeconds(trainingSeconds)} for ${work}${scope}`]);
  }
  lines.push(...stopLines({ workload, summary }));
  if (startupSeconds !== null)
    lines.push(['startup', `${formatSeconds(startupSeconds)} before the first step, not counted`]);
  if (summary.lacksEarlierLogs) lines.push(['resumed', 'from earlier training whose logs are missing']);
  else if (pausesSeconds.length > 0) {
    const paused = formatSeconds(pausesSeconds.reduce((sum, seconds) => sum + seconds));
    lines.push([
      'resumed',
      `after ${formatQuantity(pausesSeconds.length, 'pause')} of ${paused} in total, not counted`,
    ]);
  }
  return lines;
}

/** Comparisons, peers that stopped early, and consistency checks. */
export function detailLines({ workload, summary }: SummarizedRun): SummaryLine[] {
  const lines: SummaryLine[] = [];
  if (summary.converged) lines.push([`${workload.unit} to target`, formatCount(summary.samplesToTarget)]);
  const { ringEquivalent, wireSent } = summary.bytes;
  if (ringEquivalent !== null && ringEquivalent > 0 && wireSent > 0) {
    const ring = `${formatBytes(ringEquivalent)} with the ring all-reduce of DDP`;
    lines.push(['uncompressed', `${ring} (${formatRatio(ringEquivalent / wireSent)} times as much)`]);
  }
  return [...lines, ...earlyExitLines(summary), ...consistencyLines(summary), ...workload.linesOf(summary).details];
}

/** A user's own loop decides by itself when it ends. */
function stopLines({ workload, summary }: SummarizedRun): SummaryLine[] {
  const { limits } = workload.outline;
  const { stopReason, lacksEarlierLogs, missingLogs, trainingSamples } = summary;
  if (limits === undefined || stopReason === null || stopReason === 'done') return [];
  const all = formatQuantity(limits.samples, 'sample');
  const isCounted = !lacksEarlierLogs && missingLogs === 0 && trainingSamples < limits.samples;
  const early = isCounted ? `after only ${formatCount(trainingSamples)} of ${all}` : `before its ${all}`;
  const texts = {
    target: 'at the target',
    samples: `after all ${all}`,
    seconds: `at the time limit, ${early}; raise or remove limits.seconds to train on all`,
    asked: `on request, ${early}`,
  };
  return [['ended', texts[stopReason]]];
}

function loggedPeersText({ peers, missingLogs }: RunSummary): string {
  return missingLogs === 0 ? 'all peers' : `${peers.length - missingLogs} of the ${peers.length} peers`;
}

function trafficLines(summary: RunSummary): SummaryLine[] {
  const {
    bytes: { sentToTarget, wireSent },
    relayedShare,
  } = summary;
  const total = `${formatBytes(wireSent)} by ${loggedPeersText(summary)}`;
  const lines: SummaryLine[] = [
    ['bytes sent', sentToTarget === null ? total : `${total} (${formatBytes(sentToTarget)} to reach the target)`],
  ];
  if (relayedShare) lines.push(['relayed', `${formatPercent(relayedShare)} of the updates came through another peer`]);
  return lines;
}

function cutOffLines(peers: readonly PeerSummary[]): SummaryLine[] {
  const names = peers.flatMap(({ cutOff, shard }, index) => (cutOff ? formatPeer(index, shard) : []));
  if (names.length === 0) return [];
  const models = names.length === 1 ? 'its model is' : 'their models are';
  return [['cut off', `${formatList(names)} ended without the majority in reach, so ${models} not a shared result`]];
}

function missingLines(peers: readonly PeerSummary[]): SummaryLine[] {
  const shards = representativePeers(peers).find(({ missingShards }) => missingShards)?.missingShards;
  return shards ? [['missing', describeMissing(shards)]] : [];
}

function earlyExitLines({ peers, vectorsEqual }: RunSummary): SummaryLine[] {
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
function consistencyLines({ peers, vectorsEqual, fingerprintsEqual }: RunSummary): SummaryLine[] {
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
