import type { Manifest } from '../../../trainer/manifest.ts';
import type { PeerMetrics, RunMetrics } from '../../events/run-metrics.ts';
import type { OwnLoopSummary } from '../../script/results/own-loop-summary.ts';
import { type Summary, spread } from '../summary/summary.ts';
import { peerColors, swarmColor } from './colors.ts';
import type { Curve, Point } from './curves.ts';
import type { Dash, LegendItem } from './figure.ts';
import { overPeers } from './over-peers.ts';

/** The input of the plots that every kind of run has. */
export interface PlottedRun {
  readonly metrics: RunMetrics;
  readonly summary: Pick<Summary, 'peers' | 'timeToTargetSeconds'>;
  /** The origin of the time axis, in milliseconds since the epoch. */
  readonly startedAtMs: number;
}

/** The input of the report of a run with a manifest. */
export interface FinishedRun extends PlottedRun {
  readonly manifest: Manifest;
  readonly summary: Summary;
  readonly control: Summary | null;
  /** The folder that holds the model files, if they were moved after the peers saved them. */
  readonly modelFolder?: string | undefined;
  /** Problems found in the logs that the report was built from. */
  readonly remarks?: readonly string[];
}

/** The input of the plots of a user's own training loop. */
export interface OwnLoopPlots extends PlottedRun {
  readonly summary: OwnLoopSummary;
}

/** The most peers that are shown individually. */
export const MAX_SHOWN_PEERS = 16;
/** The statistics shown instead of individual peers in a larger swarm. */
export const ends = ['median', 'min', 'max'] as const;

export function peerLabel(index: number): string {
  return `peer ${index}`;
}

/** Converts an event's timestamp to seconds since the start of the run. */
export function secondsInto({ startedAtMs }: PlottedRun, atMs: number): number {
  return (atMs - startedAtMs) / 1000;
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
