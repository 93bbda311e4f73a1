import type { EvaluationPoint, RunMetrics } from '../../events/run-metrics.ts';
import { spread } from '../summary/summary.ts';
import type { Point } from './curves.ts';
import { overPeers } from './over-peers.ts';

/** Each peer's evaluation scores, with `xOf` giving the x value of each evaluation. */
export function scoresOf({ peers }: RunMetrics, xOf: (point: EvaluationPoint) => number): Point[][] {
  return peers.map(({ evaluations }) => evaluations.points.map((point) => ({ x: xOf(point), y: point.score })));
}

/** The curve of the median score across peers. */
export function medianScores(metrics: RunMetrics, xOf: (point: EvaluationPoint) => number): Point[] {
  return overPeers(scoresOf(metrics, xOf), (values) => spread(values)!.median);
}
