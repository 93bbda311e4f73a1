import { metrics as directions, type Goal } from '../../../src/metrics.ts';
import { formatScore } from '../../../src/support/format.ts';
import type { EvaluationPoint, RunMetrics } from '../../sinks/run-metrics.ts';
import { spread } from '../../summary/summary.ts';
import { type CurvesInit, curvesFigure, type Point } from '../curves.ts';
import type { Figure } from '../figure.ts';
import { type FinishedRun, peerCurves, peerLegend, secondsInto, stroke, swarmCurve } from '../finished-run.ts';
import { overPeers } from '../over-peers.ts';
import { bytes, type Quantity, runTime, samples, scoreIn } from '../quantity.ts';

/**
 * The y-axis zooms in on the target. For an accuracy, it starts a fixed distance below the target. For a loss or error,
 * it ends at a multiple of the target.
 */
const SHOWN_BELOW = 0.25;
const SHOWN_TIMES = 2;

/** Plots the target's metric against time, bytes and samples, to show hardware, network and statistical efficiency. */
export function scoreFigures(run: FinishedRun): Figure[] {
  const { converged } = run.metrics;
  return [
    figure(run, 'time', runTime, (point) => secondsInto(run, point.atMs), run.summary.timeToTargetSeconds),
    figure(run, 'bytes sent', bytes('bytes sent by all peers'), (point) => point.swarmBytesSent, null),
    figure(run, 'samples', samples, (point) => point.swarmSamples, converged?.swarmSamples ?? null),
  ];
}

function figure(
  run: FinishedRun,
  by: string,
  x: Quantity,
  xOf: (point: EvaluationPoint) => number,
  reachedAt: number | null,
): Figure {
  const { manifest, metrics } = run;
  const { metric, value } = manifest.target;
  const points = scoresOf(metrics, xOf);
  const name = `${metric[0]!.toUpperCase()}${metric.slice(1)}`;
  return curvesFigure({
    title: `${name} vs. ${by}`,
    description: `Held-out ${metric} of each peer's shared weights, and the median across peers, against ${by}`,
    legend: peerLegend(run, stroke('solid', 'median across peers')),
    x,
    y: scoreIn(metric),
    curves: [
      ...peerCurves(run, 'solid', ({ index }) => points[index]!),
      swarmCurve('median', 'solid', medianScores(metrics, xOf)),
    ],
    ...decisivePart(manifest.target, points.flat()),
    target: { level: value, label: `target ${formatScore(value, metric)}` },
    reachedAt,
  });
}

/** Each peer's evaluation scores, with `xOf` giving the x value of each evaluation. */
function scoresOf({ peers }: RunMetrics, xOf: (point: EvaluationPoint) => number): Point[][] {
  return peers.map(({ evaluations }) => evaluations.points.map((point) => ({ x: xOf(point), y: point.score })));
}

/** The curve of the median score across peers. */
export function medianScores(metrics: RunMetrics, xOf: (point: EvaluationPoint) => number): Point[] {
  return overPeers(scoresOf(metrics, xOf), (values) => spread(values)!.median);
}

/** The range of the y-axis around the target, where the differences between curves matter. */
export function decisivePart({ metric, value }: Goal, points: readonly Point[]): Pick<CurvesInit, 'yFrom' | 'yTo'> {
  const scores = points.map(({ y }) => y);
  const lowest = scores.reduce((least, score) => Math.min(least, score), value);
  if (directions[metric] === 'higher') {
    const best = scores.reduce((most, score) => Math.max(most, score), 0);
    return { yFrom: Math.max(0, lowest - 0.01, Math.min(value, best) - SHOWN_BELOW) };
  }
  // A loss or error starts high and falls toward the target.
  const best = scores.reduce((least, score) => Math.min(least, score), Number.POSITIVE_INFINITY);
  return { yFrom: lowest, yTo: SHOWN_TIMES * Math.max(value, best) };
}
