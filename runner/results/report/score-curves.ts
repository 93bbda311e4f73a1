import type { EvaluationPoint, RunMetrics } from '../../events/run-metrics.ts';
import { spread } from '../summary/summary.ts';
import type { Point } from './curves.ts';
import { overPeers } from './over-peers.ts';

/** Each peer's evaluation scores, with `xOf` giving the x value of each evaluation. */
export function scoresOf({ peers }: RunMetrics, xOf: (point: EvaluationPoint) => number): Point[][] {
  return peers.map(({ evaluations }) => evaluations.points.map((point) => ({ x: xOf(point), y: point.score })));
}

/** The median of several curves. See `overPeers`. */
export function medianCurve(curves: readonly (readonly Point[])[]): Point[] {
  return overPeers(curves, (values) => spread(values)!.median);
}
