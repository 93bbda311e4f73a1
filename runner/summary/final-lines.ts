import { formatBytes, formatCount, formatScore, formatSeconds, listed, peerText } from '../../src/support/format.ts';
import type { ProcessEnd } from '../sinks/run-metrics.ts';
import type { PeerEnding } from './endings.ts';
import type { PeerSummary, Spread, Summary } from './summary.ts';

/** How a run ended, a line each, as label and text. */
export function finalLines(summary: Summary, control: Summary | null): [string, string][] {
  const { target, bytes } = summary;
  const { metric } = target;
  const value = formatScore(target.value, metric);
  const goal = metric === 'accuracy' ? `${value} accuracy` : `${metric} ${value}`;
  const spreadText = (spread: Spread | null) => {
    if (spread === null) return 'not known';
    const [median, min, max] = [spread.median, spread.min, spread.max].map((score) => formatScore(score, metric));
    return `${median} (median; ${min} to ${max})`;
  };
  const seconds = summary.mode === 'simulated' ? 'of virtual time ' : '';
  const lines: [string, string][] = [
    summary.converged
      ? ['time to convergence', `${formatSeconds(summary.timeToTargetSeconds)} ${seconds}to ${goal}`]
      : ['target', `${goal} not reached`],
    [`final ${metric}`, spreadText(summary.finalScore)],
  ];
  if (summary.finalMeanAbsoluteError !== null) {
    const error = formatScore(summary.finalMeanAbsoluteError.median, 'error');
    lines.push(['mean absolute error', `${error} in the units of the target column`]);
  }
  if (summary.converged) lines.push(['samples to target', formatCount(summary.samplesToTarget)]);
  if (control !== null) {
    lines.push([
      'each peer alone',
      `${spreadText(control.finalScore)} on its own share of data and training, without exchange`,
    ]);
  }
  lines.push(['bytes sent', bytesText(bytes)]);
  const { peers, vectorsEqual, fingerprintsEqual } = summary;
  const lost = naming(peers, 'lost', ({ exit }) => exitText(exit));
  if (lost !== null) lines.push(['lost', lost]);
  const most = Math.max(...peers.map(({ updates }) => updates ?? 0));
  const updatesText = (updates: number | null) => `with ${formatCount(updates)} of ${formatCount(most)} updates`;
  const left = naming(peers, 'left', ({ updates }) => (vectorsEqual === null ? null : updatesText(updates)));
  if (left !== null) lines.push(['left early', left]);
  if (vectorsEqual !== null) {
    const stayed = peers.filter(({ ending }) => ending === 'finished').length;
    const equal = stayed === peers.length ? 'equal on all peers' : `equal on the ${stayed} that stayed to the end`;
    lines.push(['version vectors', vectorsEqual ? equal : 'DIFFERENT between peers']);
    const alike = vectorsEqual ? equal : 'equal where the vectors are';
    lines.push(['fingerprints', fingerprintsEqual ? alike : 'DIFFERENT between peers']);
  }
  return lines;
}

/** The peers that ended so, each with what there is to say of it; null where there are none. */
function naming(
  peers: readonly PeerSummary[],
  wanted: PeerEnding,
  tell: (peer: PeerSummary) => string | null,
): string | null {
  const named = peers.flatMap((peer, index) => {
    if (peer.ending !== wanted) return [];
    const told = tell(peer);
    return [told === null ? peerText(index, peer.shard) : `${peerText(index, peer.shard)} ${told}`];
  });
  return named.length === 0 ? null : listed(named);
}

function exitText(exit: ProcessEnd | null): string {
  if (exit?.signal) return `ended by ${exit.signal}`;
  return exit?.code == null ? 'without a final report' : `exited with status ${exit.code}`;
}

function bytesText({ sentToTarget, wireSent, denseEquivalent, wireRatio }: Summary['bytes']): string {
  const toTarget = sentToTarget === null ? '' : ` (${formatBytes(sentToTarget)} until the target)`;
  if (denseEquivalent === null || wireRatio === null) return formatBytes(wireSent) + toTarget;
  const dense = `${formatBytes(denseEquivalent)}, ${formatCount(wireRatio)} times as much`;
  return `${formatBytes(wireSent)}${toTarget}; every gradient whole to every peer: ${dense}`;
}
