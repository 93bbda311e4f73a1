import { metrics as directions, type Goal, perfect, type Target } from '../../../../src/config/metrics.ts';
import { formatScore } from '../../../../src/support/format.ts';
import type { EvaluationPoint } from '../../../events/run-metrics.ts';
import { type CurvesInit, curvesFigure, type Point } from '../curves.ts';
import type { Figure } from '../figure.ts';
import type { PlottedRun } from '../finished-run.ts';
import { peerCurves, peerLegend, secondsInto, stroke, swarmCurve } from '../finished-run.ts';
import { bytes, type Quantity, runTime, samples, scoreIn } from '../quantity.ts';
import { medianCurve, scoresOf } from '../score-curves.ts';

/**
 * The y-axis zooms in on the target. For an accuracy, it starts a fixed distance below the target. For a loss or error,
 * it ends at a multiple of the target.
 */
const SHOWN_BELOW = 0.25;
const SHOWN_TIMES = 2;

/** A run whose peers have reported evaluations. */
interface EvaluatedRun extends PlottedRun {
  readonly target: Target;
}

/** Plots the target's metric against time, bytes and samples, to show hardware, network and statistical efficiency. */
export function scoreFigures(run: EvaluatedRun): Figure[] {
  const { converged } = run.metrics;
  return [
    figure(run, 'time', runTime, (point) => secondsInto(run, point.atMs), run.summary.timeToTargetSeconds),
    figure(run, 'bytes sent', bytes('bytes sent by all peers'), (point) => point.swarmBytesSent, null),
    figure(run, 'samples', samples, (point) => point.swarmSamples, converged?.swarmSamples ?? null),
  ];
}

function figure(
  run: EvaluatedRun,
  by: string,
  x: Quantity,
  xOf: (point: EvaluationPoint) => number,
  reachedAt: number | null,
): Figure {
  const { target, metrics } = run;
  const { metric, value } = target;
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
      swarmCurve('median', 'solid', medianCurve(points)),
    ],
    ...decisivePart({ metric, value: value ?? perfect[metric] }, points.flat()),
    target: value === null ? null : { level: value, label: `target ${formatScore(value, metric)}` },
    reachedAt,
  });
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
