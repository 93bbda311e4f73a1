import { curvesFigure } from '../curves.ts';
import type { Figure } from '../figure.ts';
import { type PlottedRun, peerCurves, peerLegend, secondsInto } from '../finished-run.ts';
import { runTime, sentFraction } from '../quantity.ts';

/** Plots the settings chosen by each peer's planner. */
export function settingsFigure(run: PlottedRun): Figure {
  return curvesFigure({
    title: 'Adaptive compression over time',
    description: 'Fraction of all weights sent per local step: density divided by local steps and partitions',
    legend: peerLegend(run),
    x: runTime,
    y: sentFraction,
    curves: peerCurves(run, 'solid', ({ settings }) =>
      settings.points.map(({ atMs, localSteps, partitions, density }) => ({
        x: secondsInto(run, atMs),
        y: density / partitions / localSteps,
      })),
    ),
    yFrom: 0,
  });
}
