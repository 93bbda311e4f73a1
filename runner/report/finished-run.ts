import type { Manifest } from '../../src/manifest.ts';
import type { PeerMetrics, RunMetrics } from '../sinks/run-metrics.ts';
import type { Summary } from '../summary/summary.ts';
import { spread } from '../summary/summary.ts';
import { peerColors, swarmColor } from './colors.ts';
import type { Curve, Point } from './curves.ts';
import type { Dash, LegendItem } from './figure.ts';
import { overPeers } from './over-peers.ts';

/** What a report is made of. */
export interface FinishedRun {
  readonly manifest: Manifest;
  readonly metrics: RunMetrics;
  readonly summary: Summary;
  readonly control: Summary | null;
  readonly startedAtMs: number;
  /** What was not as it should be in what the run is told from. */
  readonly remarks?: readonly string[];
}

/** More peers than this cannot be told apart on a page. */
export const MAX_SHOWN_PEERS = 16;
/** What stands for them. */
export const ends = ['median', 'min', 'max'] as const;

export function peerLabel(index: number): string {
  return `peer ${index + 1}`;
}

/** A time of an event in seconds since the run's start. */
export function secondsInto({ startedAtMs }: FinishedRun, atMs: number): number {
  return (atMs - startedAtMs) / 1000;
}

/** One curve a peer or, of many, their median and ends. `label` is then asked for the first peer. */
export function peerCurves(
  { metrics }: FinishedRun,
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

/** The colors of the peers, or of their median and ends, and what else the plot shows. */
export function peerLegend({ metrics }: FinishedRun, ...more: readonly LegendItem[]): LegendItem[] {
  const many = metrics.peers.length > MAX_SHOWN_PEERS;
  const labels = many ? ends.map((end) => `${end} of the peers`) : metrics.peers.map(({ index }) => peerLabel(index));
  const colors = peerColors(labels.length);
  return [...labels.map((label, index) => ({ label, color: colors[index]! })), ...more];
}

/** In the page's ink: what a kind of stroke stands for. */
export function stroke(dash: Dash, label: string): LegendItem {
  return { label, color: swarmColor, dash };
}
