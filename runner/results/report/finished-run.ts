import type { PeerMetrics, ProgressPoint, RunMetrics } from '../../events/run-metrics.ts';
import type { RunSummary } from '../summary/summary.ts';
import { spread } from '../summary/summary.ts';
import type { Workload } from '../workload.ts';
import { peerColors, swarmColor } from './colors.ts';
import type { Curve, Point } from './curves.ts';
import type { Dash, LegendItem } from './figure.ts';
import { overPeers } from './over-peers.ts';

/** The input of a plot. */
export interface PlottedRun {
  readonly metrics: RunMetrics;
  readonly summary: RunSummary;
}

/** The input of a report. */
export interface FinishedRun<Summary extends RunSummary = RunSummary> extends PlottedRun {
  readonly workload: Workload<Summary>;
  readonly summary: Summary;
  /** Problems found in the logs that it was built from, and how they were handled. */
  readonly remarks: readonly string[];
}

/** The most peers that are shown individually. */
export const MAX_SHOWN_PEERS = 16;
/** The statistics shown instead of individual peers in a larger swarm. */
export const ends = ['median', 'min', 'max'] as const;

export function peerLabel(index: number): string {
  return `peer ${index}`;
}

/** Converts an event's timestamp to the swarm's training time. */
export function secondsInto({ metrics }: PlottedRun, atMs: number): number {
  return metrics.clock.secondsAt(atMs);
}

/** One value of a peer's progress over the training time, wherever the peer has reported it. */
export function historyCurve(
  run: PlottedRun,
  { history }: PeerMetrics,
  value: (point: ProgressPoint) => number | undefined,
): Point[] {
  return history.points.flatMap((point) => {
    const y = value(point);
    return y === undefined ? [] : { x: secondsInto(run, point.atMs), y };
  });
}

/**
 * One curve per peer, or the median, minimum and maximum for a large swarm. In that case the curves are labeled unless
 * `label(0)` is null.
 */
export function peerCurves(
  { metrics }: PlottedRun,
  dash: Dash,
  points: (peer: PeerMetrics) => readonly Point[],
  label: (index: number) => string | null = peerLabel,
): Curve[] {
  if (metrics.peers.length > MAX_SHOWN_PEERS) {
    const all = metrics.peers.map(points).filter((each) => each.length > 0);
    return ends.map((end, index) => ({
      label: label(0) === null ? null : end,
      color: peerColors(ends.length)[index]!,
      dash,
      strong: false,
      points: overPeers(all, (values) => spread(values)![end]),
    }));
  }
  const colors = peerColors(metrics.peers.length);
  return metrics.peers.map((peer) => ({
    label: label(peer.index),
    color: colors[peer.index]!,
    dash,
    strong: false,
    points: points(peer),
  }));
}

export function swarmCurve(label: string | null, dash: Dash, points: readonly Point[]): Curve {
  return { label, color: swarmColor, dash, strong: true, points };
}

/** The legend for `peerCurves`, followed by any extra items. */
export function peerLegend({ metrics }: PlottedRun, ...more: readonly LegendItem[]): LegendItem[] {
  const many = metrics.peers.length > MAX_SHOWN_PEERS;
  const labels = many ? ends.map((end) => `${end} across peers`) : metrics.peers.map(({ index }) => peerLabel(index));
  const colors = peerColors(labels.length);
  return [...labels.map((label, index) => ({ label, color: colors[index]! })), ...more];
}

/** A legend item that explains a line style. */
export function stroke(dash: Dash, label: string): LegendItem {
  return { label, color: swarmColor, dash };
}
