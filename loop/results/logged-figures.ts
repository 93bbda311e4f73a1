import type { EvaluationPoint } from '../../runner/events/run-metrics.ts';
import { curvesFigure } from '../../runner/results/report/curves.ts';
import type { Figure } from '../../runner/results/report/figure.ts';
import type { PlottedRun } from '../../runner/results/report/finished-run.ts';
import { peerCurves, peerLegend, secondsInto, stroke, swarmCurve } from '../../runner/results/report/finished-run.ts';
import { bytes, type Quantity, runTime, steps } from '../../runner/results/report/quantity.ts';
import { medianCurve } from '../../runner/results/report/score-curves.ts';
import { loggedNames, loggedPoints } from '../../runner/results/summary/logged-values.ts';
import { printable } from '../../src/support/printable.ts';
import { POOLED_PREFIX, SITE_PREFIX } from '../../src/support/score-names.ts';
import type { OwnLoopSummary } from './own-loop-summary.ts';

interface OwnLoopPlots extends PlottedRun {
  readonly summary: OwnLoopSummary;
}

interface Axis {
  readonly title: string;
  readonly quantity: Quantity;
  readonly of: (point: EvaluationPoint) => number;
  readonly reachedAt: number | null;
}

/**
 * Plots each logged value against steps. The main one, which is the target's, a pooled one or the first, is also plotted against
 * time and bytes. A value that was logged only once has no curve.
 */
export function loggedFigures(run: OwnLoopPlots): Figure[] {
  const { metrics, summary } = run;
  const plotted = loggedNames(metrics).filter((name) =>
    metrics.peers.some((peer) => loggedPoints(peer, name).length > 1),
  );
  const names = plotted.filter((name) => !plotted.some((pooled) => siteNameOf(pooled) === name));
  const main = plotted.find((name) => name === summary.target?.metric) ?? names.find(siteNameOf) ?? names[0];
  if (main === undefined) return [];
  const byTime: Axis = {
    title: 'time',
    quantity: runTime,
    of: ({ atMs }) => secondsInto(run, atMs),
    reachedAt: summary.timeToTargetSeconds,
  };
  const byBytes: Axis = {
    title: 'bytes sent',
    quantity: bytes('bytes sent by all peers'),
    of: ({ swarmBytesSent }) => swarmBytesSent,
    reachedAt: summary.bytes.sentToTarget,
  };
  const bySteps: Axis = {
    title: 'steps',
    quantity: steps,
    of: ({ swarmSamples }) => swarmSamples,
    reachedAt: summary.samplesToTarget,
  };
  return [
    ...[byTime, byBytes, bySteps].map((axis) => figure(run, main, axis)),
    ...names.filter((name) => name !== main).map((name) => figure(run, name, bySteps)),
  ];
}

function figure(run: OwnLoopPlots, name: string, axis: Axis): Figure {
  const label = printable(name);
  const target = run.summary.target?.metric === name ? run.summary.target : null;
  const pointsOf = (logged: string) =>
    run.metrics.peers.map((peer) => loggedPoints(peer, logged).map((point) => ({ x: axis.of(point), y: point.score })));
  const siteName = siteNameOf(name);
  const points = pointsOf(siteName ?? name);
  const logging = pointsOf(name).filter(({ length }) => length > 0);
  const hasMedian = logging.length > 1 || siteName !== null;
  return curvesFigure({
    title: `${label} vs. ${axis.title}`,
    description: `The values that each peer logged as ${label}, against ${axis.title}`,
    legend: peerLegend(run, ...(hasMedian ? [stroke('solid', siteName ? 'pooled' : 'median across peers')] : [])),
    x: axis.quantity,
    y: { name: label, units: [[1, '']] },
    curves: [
      ...peerCurves(run, 'solid', ({ index }) => points[index]!),
      ...(hasMedian ? [swarmCurve('median', 'solid', medianCurve(logging))] : []),
    ],
    yFrom: target && [...points, ...logging].flat().reduce((least, { y }) => Math.min(least, y), target.value),
    target: target && { level: target.value, label: `target ${target.value}` },
    reachedAt: target && axis.reachedAt,
  });
}

/** The figure of a pooled score shows each site's own beside it. */
function siteNameOf(name: string): string | null {
  return name.startsWith(POOLED_PREFIX) ? name.replace(POOLED_PREFIX, SITE_PREFIX) : null;
}
