import type { Quantiles } from '../../../../peer/events/events.ts';
import { curvesFigure } from '../curves.ts';
import type { Figure } from '../figure.ts';
import { historyCurve, type PlottedRun, peerCurves, peerLegend, stroke, swarmCurve } from '../finished-run.ts';
import { overPeers } from '../over-peers.ts';
import { age, runTime } from '../quantity.ts';
import { medianCurve } from '../score-curves.ts';

/** Plots how stale updates were when they were applied, which is the cost of training asynchronously. */
export function ageFigure(run: PlottedRun): Figure {
  const { peers } = run.metrics;
  const quantile = (which: keyof Quantiles) => (peer: (typeof peers)[number]) =>
    historyCurve(run, peer, ({ updateAgeSeconds }) => updateAgeSeconds?.[which]);
  const median = medianCurve(peers.map(quantile('p50')));
  const worst = overPeers(peers.map(quantile('p99')), (values) => Math.max(...values));
  return curvesFigure({
    title: 'Update staleness over time',
    description: 'Delay from computing a gradient to applying it: median and 99th percentile of the last 4,096 updates',
    legend: peerLegend(
      run,
      stroke('solid', 'p50 (bold: median across peers)'),
      stroke('dashed', 'p99 (bold: worst peer)'),
    ),
    x: runTime,
    y: age,
    curves: [
      ...peerCurves(run, 'solid', quantile('p50'), () => null),
      ...peerCurves(run, 'dashed', quantile('p99'), () => null),
      swarmCurve('p50', 'solid', median),
      swarmCurve('p99', 'dashed', worst),
    ],
    yFrom: 0,
  });
}
