import { curvesFigure, type Point } from '../curves.ts';
import type { Figure } from '../figure.ts';
import { historyCurve, type PlottedRun, peerCurves, peerLegend, stroke, swarmCurve } from '../finished-run.ts';
import { overPeers, sum } from '../over-peers.ts';
import { rate, runTime } from '../quantity.ts';

/** The averaging window. Samples are counted once per round, so a shorter window would be noisy. */
const SPAN_SECONDS = 5;

/** Plots samples or steps per second of training time, which includes evaluating and waiting. */
export function throughputFigure(run: PlottedRun, unit: 'samples' | 'steps'): Figure {
  const samples = run.metrics.peers.map((peer) => historyCurve(run, peer, (point) => point.samples));
  return curvesFigure({
    title: 'Throughput over time',
    description: `Training ${unit} per second for each peer and for the swarm, averaged over five seconds`,
    legend: peerLegend(run, stroke('solid', 'all peers')),
    x: runTime,
    y: rate(unit),
    curves: [
      ...peerCurves(run, 'solid', ({ index }) => rates(samples[index]!)),
      swarmCurve('all', 'solid', rates(overPeers(samples, sum))),
    ],
    yFrom: 0,
  });
}

/** Converts running totals to rates over a trailing window of at least `SPAN_SECONDS` (shorter at the start). */
function rates(totals: readonly Point[]): Point[] {
  let from = 0;
  return totals.flatMap(({ x, y }, index) => {
    while (from + 1 < index && totals[from + 1]!.x <= x - SPAN_SECONDS) from++;
    const first = totals[from]!;
    return x > first.x ? [{ x, y: (y - first.y) / (x - first.x) }] : [];
  });
}
