import { formatCount, formatQuantity, formatSeconds } from '../../../src/support/format.ts';
import { formatLogged, goalText } from '../../results/summary/logged-values.ts';
import { simulationLines } from '../../results/summary/simulation-lines.ts';
import type { Spread } from '../../results/summary/summary.ts';
import type { SummaryLine } from '../../results/summary/summary-line.ts';
import { bytesText, cutOffLines, exchangeLines } from '../../results/summary/summary-lines.ts';
import { ownLoopReplicaLines } from '../../trainer/results/replica-lines.ts';
import type { OwnLoopSummary } from './own-loop-summary.ts';

/** The main results of a user's own training loop: logged values, time and bytes. */
export function ownLoopResultLines(summary: OwnLoopSummary): SummaryLine[] {
  const { logged, target, converged, timeToTargetSeconds, trainingSeconds, peers, bytes } = summary;
  const lines = Object.entries(logged).map(([name, last]): SummaryLine => [`final ${name}`, spreadText(last)]);
  lines.push(...ownLoopReplicaLines(peers));
  if (target !== null) {
    const goal = goalText(target);
    if (converged) lines.push(['time to target', `${formatSeconds(timeToTargetSeconds)} to ${goal}`]);
    else lines.push(['target', `${goal} not reached`]);
  }
  if (trainingSeconds !== null) {
    const steps = peers.reduce((total, { samples }) => total + (samples ?? 0), 0);
    lines.push([
      'training time',
      `${formatSeconds(trainingSeconds)} for ${formatQuantity(steps, 'step')} of all peers`,
    ]);
  }
  return [...lines, ['bytes sent', bytesText(bytes)], ...cutOffLines(peers)];
}

export function ownLoopDetailLines(summary: OwnLoopSummary): SummaryLine[] {
  const lines: SummaryLine[] = summary.simulation === undefined ? [] : simulationLines(summary.simulation);
  if (summary.converged) lines.push(['steps to target', `${formatCount(summary.samplesToTarget)} of all peers`]);
  lines.push(...exchangeLines(summary));
  if (summary.fingerprint !== null) lines.push(['fingerprint', summary.fingerprint]);
  return lines;
}

function spreadText({ median, min, max }: Spread): string {
  const [middle, low, high] = [formatLogged(median), formatLogged(min), formatLogged(max)];
  return low === high ? middle : `${middle} (median; ${low} to ${high})`;
}
