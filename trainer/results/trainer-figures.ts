import type { RunMetrics } from '../../runner/events/run-metrics.ts';
import { peerColors } from '../../runner/results/report/colors.ts';
import type { Figure } from '../../runner/results/report/figure.ts';
import { sizeFigure } from '../../runner/results/report/plots/file-size.ts';
import { scoreFigures } from '../../runner/results/report/plots/score.ts';
import { scoreIn } from '../../runner/results/report/quantity.ts';
import { representativePeers } from '../../runner/results/summary/summary.ts';
import type { Summary } from './trainer-summary.ts';

/** Plots the score against time, and against the size of each kind of replica. The other plots of the score are diagnostic. */
export function trainerFigures(metrics: RunMetrics, summary: Summary): { shown: Figure[]; diagnostic: Figure[] } {
  const [byTime, ...diagnostic] = scoreFigures({ metrics, summary, target: summary.target });
  return { shown: [byTime!, ...sizeFigures(summary)], diagnostic };
}

/** Plots each kind of replica, if the peers have several. */
function sizeFigures({ peers, target }: Summary): Figure[] {
  const { metric, value } = target;
  const saved = representativePeers(peers).filter((peer) => peer.replicaBytes && peer[metric] !== null);
  const kinds = [...new Set(saved.map(({ replica }) => replica))];
  const series = kinds.map((kind, index) => ({
    label: kind ?? 'dense',
    color: peerColors(kinds.length)[index]!,
    points: saved
      .filter(({ replica }) => replica === kind)
      .map((peer) => ({ x: peer.replicaBytes!, y: peer[metric]! })),
  }));
  return kinds.length > 1 ? [sizeFigure(scoreIn(metric), value, series)] : [];
}
